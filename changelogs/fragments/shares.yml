---
bugfixes:
  - >-
    restore - works again if ``holdfast_snapshot_dir`` is on a share that refuses ``chmod``. The records of histories
    and members work there too, and an error in writing a file names its path.
  - clean - names all keys that the remaining snapshots need, and not only the newest.
  - snapshot_job - names ``s3:GetObject`` if an upload cannot be read back, instead of suggesting that it is damaged.
breaking_changes:
  - >-
    make restore - refuses an empty ``FILE``, and a file that is given without ``FILE=``. It used to restore the newest
    snapshot instead.
