---
bugfixes:
  - playbooks - values with a backslash or with several lines in an existing server's environment file are now read as
    systemd reads them.
