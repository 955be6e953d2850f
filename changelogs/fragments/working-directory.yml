---
bugfixes:
  - playbooks - they work in a directory that the account may not enter, as after ``sudo -u`` in another user's home.
