---
minor_changes:
  - manual - the page ``docs/operate/expiry.md`` lists everything that expires, with its renewal, its warning and the
    repair afterwards.
