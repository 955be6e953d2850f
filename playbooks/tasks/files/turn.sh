# SPDX-License-Identifier: GPL-3.0-or-later
# shellcheck shell=sh
# Gives one run at a time the turn to restart a server: sh turn.sh FILE HOLDER ABOUT SECONDS PATIENCE
#
# The turn ends by itself after so many SECONDS, so a run that was killed is in nobody's way for long; the server that it restarts is seen to
# be down by then. Prints "waited" when another run had it. Ends with 75, and says who has it, when it cannot be had within PATIENCE seconds.
command -v flock > /dev/null || exit 0
umask 077
# Somebody else has installed the server: then it is a file that only root can write.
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
  # An end that is too far away was written before the clock was set.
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
