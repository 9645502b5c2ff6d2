"""``Context.post``: messages that are stored with the sender's state, and take effect once on the receiver's.

Only a change of one key is atomic, so each side stores its half of a *channel*, which leads from one sender to one
receiver. The sender keeps each numbered *letter* until the receiver has stored its effect. The receiver keeps the last
number that it has handled, and thus recognizes repeats. When the channel has been empty for a moment, the sender
*releases* it, and both sides forget it.

A repeat may still be under way then. A receiver that does not know a channel therefore first answers with a random
*ticket*, and handles only a letter that brings this ticket back. The ticket proves that the sender still had the letter
after the receiver had forgotten the channel. No step depends on a clock.

Modules in reading order: ``records`` (the stored forms), ``outbox`` (what one instance has to send), ``courier``
(delivers one channel), ``inbox`` (handles letters), ``returned`` (refusals and crashes on their way back),
``releases`` (keeps a release from starting an erased key).
"""
