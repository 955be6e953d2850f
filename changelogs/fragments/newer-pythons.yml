---
bugfixes:
  - modules - with Python 3.13 or later, the modules refused server certificates that older Pythons and the
    ``bao`` command accept, such as those of a CA without a key usage.
  - node - the leader did not cancel a forwarded request that its standby had abandoned, if 128 KiB or more of
    the request's body were unread.
