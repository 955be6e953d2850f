# SPDX-License-Identifier: GPL-3.0-or-later
# shellcheck shell=sh
# Takes the restart lock, so that only one run at a time restarts a server: sh turn.sh FILE HOLDER DESCRIPTION SECONDS TIMEOUT
#
# The lock expires after SECONDS, so a killed run does not block others for long. By then, other runs can see that its server is down.
# Prints "waited" if another run held the lock. If the lock is not free within TIMEOUT seconds, prints its description and exits with 75.
command -v flock > /dev/null || exit 0
umask 077
# An unmanaged server has no directory of ours, so use a file that only root can write.
if [ ! -d "${1%/*}" ]; then
  mkdir -p /run/holdfast-turn || exit 1
  shift
  set -- /run/holdfast-turn/turn "$@"
fi
exec 9>> "$1" || exit 1
waited=0
while :; do
  flock 9
  end='' holder='' about=''
  { read -r end holder && read -r about; } < "$1"
  case $end in '' | *[!0-9]*) end=0 ;; esac
  now=$(date +%s)
  # An expiry too far in the future was written before the clock was set back.
  if [ "$holder" = "$2" ] || [ "$end" -le "$now" ] || [ "$end" -gt $((now + $4)) ]; then
    printf '%s %s\n%s\n' $((now + $4)) "$2" "$3" > "$1"
    [ "$waited" -eq 0 ] || echo waited
    exit 0
  fi
  flock -u 9
  if [ "$waited" -ge "$5" ]; then
    echo "$about"
    exit 75
  fi
  waited=$((waited + 1))
  sleep 1
done
