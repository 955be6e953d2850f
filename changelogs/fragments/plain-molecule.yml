---
bugfixes:
  - Molecule scenarios - ``molecule test`` works in a fresh clone, and leaves an installed collection alone.
