---
bugfixes:
  - node - the web UI stores what its editor shows, with any line ends, and also after a lost response. A save without
    a change writes nothing.
  - node - the web UI's check of a path knows ``sudo`` and folders, its durations are exact, and its renewal never
    shortens a token. A removed server says so.
minor_changes:
  - node - the web UI shows a colleague's value in a conflict and can keep it, and takes recovery keys.
  - node - ``auth/token/renew-self`` takes ``extend_only``.
