---
minor_changes:
  - holdfast - The server uses cryptography 51, and the manual no longer caps it on the controller.
