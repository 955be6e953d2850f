---
bugfixes:
  - web UI - a save applies only the user's own changes to the newest version, and asks about keys that somebody else
    has changed too. A removed key can be brought back until the save. Replacing a whole secret says whether a version
    is kept.
  - web UI - signing out clears the page at once, and is possible while the server is sealed or does not respond.
  - web UI - a forbidden secret is not shown as an empty folder, unknown figures of a member are shown as unknown, and
    settings that are false or zero are shown. A secret that has changed is not shared, and a renewal at the maximum
    TTL is not reported as a success.
minor_changes:
  - web UI - long lists have pages. The unseal page refuses a truncated key, and can start again.
