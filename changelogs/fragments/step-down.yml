---
bugfixes:
  - >-
    node - after ``sys/step-down``, the same server could be elected again at once if its successor's election failed,
    for example on slow disks. It now leaves the election to the others for ten seconds, as documented.
