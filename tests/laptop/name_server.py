"""``python name_server.py ADDRESS`` resolves ``intranet.test`` to its own address, so an answer shows who was asked."""

import socket
import sys

QUESTION = b"\x08intranet\x04test\0\0\x01\0\x01"
RECORD_WITHOUT_ADDRESS = b"\xc0\x0c\0\x01\0\x01\0\0\0\0\0\x04"
FOUND, NOT_FOUND = b"\x81\x80\0\x01\0\x01\0\0\0\0", b"\x81\x83\0\x01\0\0\0\0\0\0"


def serve(address):
    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind((address, 53))
    while True:
        query, client = server.recvfrom(512)
        question = query[12 : query.index(0, 12) + 5]
        answer = FOUND + question + RECORD_WITHOUT_ADDRESS + socket.inet_aton(address)
        server.sendto(query[:2] + (answer if question.lower() == QUESTION else NOT_FOUND + question), client)


if __name__ == "__main__":
    serve(sys.argv[1])
