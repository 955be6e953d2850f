#!/bin/sh
# SPDX-License-Identifier: GPL-3.0-or-later
# Commits and pushes the files that a run has changed in clusters/, such as the certificate of a new server.
set -eu
git add clusters
if git diff --cached --quiet; then
  exit 0
fi
if git grep --cached -l -e 'PRIVATE KEY' -e root_token -- clusters; then
  echo "These files are not encrypted, so nothing was committed." >&2
  exit 1
fi
git config user.name Pipeline
git config user.email pipeline@example.invalid
git commit --quiet --message "Record the cluster's files [skip ci]"
git pull --quiet --rebase origin refs/heads/main
# Git would take a tag named HEAD or main for either side of HEAD:main. A pattern matches only full names.
git update-ref refs/recorded/main HEAD
git push --quiet origin 'refs/recorded/*:refs/heads/*'
