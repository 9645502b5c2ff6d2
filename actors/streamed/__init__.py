"""Streamed replies: the items that the handler of a ``Streamed`` message produces, on their way to the caller.

A stream is an ask without a deadline. Its items are preliminary replies to that ask, and its end is the reply. It thus
takes the path of any ask, and has the same cancellation and failures. The package is imported at its first use.

Modules in reading order: ``slot`` (the protocol between both ends), ``reader`` (the caller's end), ``producer`` (the
actor's end), ``relay`` (through a pool). ``remoting.peer`` passes streams through a connection.
"""
