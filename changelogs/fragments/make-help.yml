---
minor_changes:
  - make help - shows only the everyday targets. All others still work, and ``make -s help`` lists them.
