# SPDX-License-Identifier: GPL-3.0-or-later
"""The commit of each released version."""

from __future__ import annotations

COMMITS = {
    "0.1.0": "4580f1bca8d6c9455d401fc37a680e1b49bab1a7",
    "0.2.0": "1c3d46d034fb8946953815388be95fea79ad046c",
    "0.3.0": "f6717211f78ee76a1abb1824a33b7856c11ba8e2",
    "0.4.0": "4546e64d67eac93efd8f20ff97e936cf17c2abc5",
    "0.5.0": "b7ab2a468e4ac57c2d2b69955fa2c0efe5c061e6",
    "0.6.0": "e2d6c78f3f6101fec6ec57647529ebab70bdaaa2",
    "0.7.0": "3353aa4a8d1b304f2d1a8e77368f40f6457c3866",
    "0.8.0": "d4d7e99b8532baef04706b482e8695bb28f6b0ab",
    "0.9.0": "400163eeb1b9ba29d9f6e6c6361f75edc7076602",
    "0.10.0": "2a2cca7fb4d8f78664a822e6a2bd351869d8766d",
    "0.11.0": "4ead51efc9dbab72437b09c948fe2d4c16adf0fb",
}
LATEST = list(COMMITS)[-1]
