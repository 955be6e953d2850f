---
bugfixes:
  - node - a restore whose client disconnects at once leaves no empty file behind.
