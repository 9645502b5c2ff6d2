"""The program of a sandbox that adds its own routes, so that no other process has to enter the pod's network. Pure.

It needs no file of the machine, and so runs under any confinement. It does this before it continues as ``pause``::

    for each environment variable "_P=TEXT":              # next
        fd = socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK, P - "a")
        messages = TEXT, with the hex digits a to p       # decode
        write(fd, messages)                               # send
        if the kernel has replied: exit(errno)            # fail
    capset(no capabilities); write(1, "ok")               # done

The listings have the bytes that ``llvm-mc`` assembles from the instructions beside them.
"""

from collections.abc import Mapping

SANDBOX_IMAGE = "podium.dev/sandbox:1"
DIGITS = str.maketrans("0123456789abcdef", "abcdefghijklmnop")

X86_64 = """
488b0424            mov rax, [rsp]
488d5cc410          lea rbx, [rsp+rax*8+16]
488b2b      next:   mov rbp, [rbx]
4883c308            add rbx, 8
4885ed              test rbp, rbp
7463                jz done
807d005f            cmp byte ptr [rbp], 95
75ee                jne next
bf10000000          mov edi, 16
be03080000          mov esi, 0x803
0fb65501            movzx edx, byte ptr [rbp+1]
83ea61              sub edx, 97
b829000000          mov eax, 41
0f05                syscall
89c7                mov edi, eax
31d2                xor edx, edx
0fb7445503  decode: movzx eax, word ptr [rbp+rdx*2+3]
662d6161            sub ax, 0x6161
84c0                test al, al
780d                js send
c0e004              shl al, 4
08e0                or al, ah
88441500            mov [rbp+rdx], al
ffc2                inc edx
ebe6                jmp decode
4889ee      send:   mov rsi, rbp
b801000000          mov eax, 1
0f05                syscall
85c0                test eax, eax
780f                js fail
31c0                xor eax, eax
0f05                syscall
83f8f5              cmp eax, -11
74a1                je next
85c0                test eax, eax
0f494510            cmovns eax, [rbp+16]
6bf8ff      fail:   imul edi, eax, -1
b83c000000          mov eax, 60
0f05                syscall
55          done:   push rbp
55                  push rbp
55                  push rbp
4889e6              mov rsi, rsp
6822050820          push 0x20080522
4889e7              mov rdi, rsp
b87e000000          mov eax, 126
0f05                syscall
85c0                test eax, eax
78dd                js fail
686f6b0a00          push 0x0a6b6f
bf01000000          mov edi, 1
4889e6              mov rsi, rsp
ba03000000          mov edx, 3
89f8                mov eax, edi
0f05                syscall
"""
AARCH64 = """
e00340f9          ldr x0, [sp]
f3430091          add x19, sp, #16
730e008b          add x19, x19, x0, lsl #3
748640f8  next:   ldr x20, [x19], #8
740400b4          cbz x20, done
80024039          ldrb w0, [x20]
1f7c0171          cmp w0, #95
81ffff54          b.ne next
000280d2          mov x0, #16
610081d2          mov x1, #0x803
82064039          ldrb w2, [x20, #1]
42840151          sub w2, w2, #97
c81880d2          mov x8, #198
010000d4          svc #0
f50300aa          mov x21, x0
830e0091          add x3, x20, #3
020080d2          mov x2, #0
64144038  decode: ldrb w4, [x3], #1
e4000034          cbz w4, send
65144038          ldrb w5, [x3], #1
a410040b          add w4, w5, w4, lsl #4
84c41951          sub w4, w4, #1649
846a2238          strb w4, [x20, x2]
42040091          add x2, x2, #1
f9ffff17          b decode
e10314aa  send:   mov x1, x20
080880d2          mov x8, #64
010000d4          svc #0
0001f837          tbnz w0, #31, fail
e00315aa          mov x0, x21
e80780d2          mov x8, #63
010000d4          svc #0
1f2c0031          cmn w0, #11
40fcff54          b.eq next
4000f837          tbnz w0, #31, fail
801240b9          ldr w0, [x20, #16]
e003004b  fail:   neg w0, w0
a80b80d2          mov x8, #93
010000d4          svc #0
40a480d2  done:   mov x0, #0x522
0001a4f2          movk x0, #0x2008, lsl #16
ff7fbfa9          stp xzr, xzr, [sp, #-16]!
e07fbfa9          stp x0, xzr, [sp, #-16]!
e0030091          mov x0, sp
e1230091          add x1, sp, #8
680b80d2          mov x8, #91
010000d4          svc #0
a0feff37          tbnz w0, #31, fail
e06d8dd2          mov x0, #0x6b6f
4001a0f2          movk x0, #0x0a, lsl #16
200000f9          str x0, [x1]
200080d2          mov x0, #1
620080d2          mov x2, #3
080880d2          mov x8, #64
010000d4          svc #0
"""
LISTINGS = {"amd64": X86_64, "arm64": AARCH64}


def build_prologue(architecture: str) -> bytes:
    return bytes.fromhex("".join(line.partition(" ")[0] for line in LISTINGS.get(architecture, "").splitlines()))


def encode_messages(messages_by_protocol: Mapping[int, bytes]) -> list[str]:
    """The environment that makes the program send these netlink messages. They must ask for no acknowledgement."""
    return [
        f"_{chr(ord('a') + protocol)}={messages.hex().translate(DIGITS)}"
        for protocol, messages in messages_by_protocol.items()
    ]
