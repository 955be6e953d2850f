# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The file `env`, which points a shell's Vault, OpenBao and holdfast clients at the cluster.

It holds no secret, and stays the same in every clone of a repository, whether or not the token's file is encrypted.
"""

from __future__ import annotations

import os
import pathlib
import re
import shlex
import typing as t

from ...module_utils._base import durable
from ...module_utils._base.errors import RaftError
from ...module_utils._cluster.client_variables import TOKEN_MARK
from ...module_utils._host.facts import text_of

COMMAND_LINK = ".command/holdfast"  # below the cluster's home
HOME = '"$_holdfast_home"'
FALLBACK_HOME = re.compile(r"^_holdfast_home=.*$", re.MULTILINE)
ADDRESS = re.compile(r"""^(?:export )?(?:BAO|VAULT)_ADDR=['"]?(https?://[^\s'"]+)""", re.MULTILINE)

FIND_HOME = """\
# That is only the fallback. zsh and bash know where this file is now, and dash has it open.
_holdfast_pid=$$
[ ! -r /proc/self/stat ] || IFS=' ' read -r _holdfast_pid _holdfast_file < /proc/self/stat
_holdfast_fd=/proc/$_holdfast_pid/fd
for _holdfast_file in "$0" "$_holdfast_fd/10" "$_holdfast_fd/11" "$_holdfast_fd/12" "$_holdfast_fd/13" \
"${{BASH_SOURCE:-}}"; do
  _holdfast_file=$(readlink -f -- "$_holdfast_file" 2>/dev/null) || continue
  if [ "${{_holdfast_file##*/}}" = env ] && [ -e "${{_holdfast_file%/*}}"/{landmark} ]; then
    _holdfast_home=${{_holdfast_file%/*}}
  fi
done
"""

DIGEST = "python3 -c 'import hashlib, sys; print(hashlib.sha256(sys.stdin.buffer.read()).hexdigest())'"
DROP_MARKED_TOKEN = f"""\
# A token from an earlier file must not go to this cluster.
if [ -n "${{{TOKEN_MARK}:-}}" ]; then
  for _holdfast_name in BAO_TOKEN VAULT_TOKEN; do
    _holdfast_token=$(printf %s "$(printenv "$_holdfast_name")" | {DIGEST})
    [ "$_holdfast_token" != "${{{TOKEN_MARK}%% *}}" ] || unset "$_holdfast_name"
  done
  unset {TOKEN_MARK} _holdfast_name
fi
"""
MARK_TOKEN = f"""\
{TOKEN_MARK}="$(printf %s "$_holdfast_token" | {DIGEST}) $_holdfast_home"
export {TOKEN_MARK}
"""

# A new session has no terminal, so ansible-vault cannot prompt.
READ_TOKEN = r"""import json, re, subprocess, sys
data = sys.stdin.buffer.read()
if data.startswith(b"$ANSIBLE_VAULT;"):
    command = ["ansible-vault", "decrypt", "--output", "-", *sys.argv[1:]]
    try:
        data = subprocess.run(command, input=b"", capture_output=True, check=True, start_new_session=True).stdout
    except (OSError, subprocess.CalledProcessError):
        sys.exit("No token was set, because its file is encrypted. "
                 "That needs ansible-vault and ANSIBLE_VAULT_PASSWORD_FILE.")
text = re.sub(r"\x1b\[[0-9;]*m", "", data.decode(json.detect_encoding(data), "replace"))
text = re.sub(r"(?m)^\s*#.*", "", text).strip()
match = re.search(r"\"(?:root|client)_token\"\s*:\s*\"([^\"]*)", text)
match = match or re.search(r"(?i)(?:root|bao|vault)[ _]token *[:=][ \t\xa0\"\x27]*([^\s\"\x27]+)", text)
match = match or re.fullmatch(r"([^\n{]+)", text)
print(match[1] if match else "")"""
# jq prints null after a failed login. That must not replace a token which the operator has set.
ONLY_A_TOKEN = 'grep -vx -e "" -e null || { echo "No token was set, because the command gave none." >&2; false; }'


def render(home: str, api: t.Mapping[str, t.Any], program: str) -> str:
    """Return the file for the directory `home`. `program` is the path of the servers' command, if it is installed."""
    text = f"# For a shell: . FILE\n_holdfast_home={shlex.quote(home)}\n"
    # A copy of this file alone, in another directory, lacks the landmark and uses the fallback.
    paths = [api["ca_cert"], api["token_file"], *api["token_command"], program]
    if landmarks := list(filter(None, (_relative(home, path) for path in paths))):
        text += FIND_HOME.format(landmark=shlex.quote(landmarks[0]))
    text += _export("ADDR", shlex.quote(api["url"][0]))
    text += _export("CACERT", _word(home, api["ca_cert"])) if api["ca_cert"] else _unset("CACERT")
    server_name = api.get("tls_server_name")
    text += _export("TLS_SERVER_NAME", shlex.quote(server_name)) if server_name else _unset("TLS_SERVER_NAME")
    text += DROP_MARKED_TOKEN
    if token_command := _token_command(home, api):
        text += f"if _holdfast_token=$({token_command}); then\n{_export('TOKEN', '$_holdfast_token')}{MARK_TOKEN}fi\n"
    if program:
        command = _command_path(home, program)
        text += f"[ ! -f {_word(home, command)} ] || PATH={_word(home, os.path.dirname(command))}:$PATH\n"
    return text + "unset _holdfast_home _holdfast_pid _holdfast_fd _holdfast_file _holdfast_token\n"


def link_command(home: str, program: str) -> None:
    """Create the link that the file puts on the shell's path, if this machine has the program. Raises OSError."""
    link = _command_path(home, program)
    if not os.path.isfile(program) or os.path.realpath(link) == os.path.realpath(program):
        return
    durable.make_directories(home)
    durable.make_public_directories(os.path.dirname(link))
    relative = _relative(home, program)
    durable.link(f"../{relative}" if relative else program, link)


def is_current(path: str, text: str) -> bool:
    """Return whether the file has this text, apart from the directory in which it was first written."""
    stored = text_of(path, newline=None)
    return FALLBACK_HOME.sub("", stored) == FALLBACK_HOME.sub("", text)


def sets_token(path: str) -> bool:
    """Return whether the file reads a token."""
    return "if _holdfast_token=" in text_of(path)


def addresses(path: str) -> list[str]:
    """Return the API addresses that the file sets, or none if there is no such file."""
    try:
        return ADDRESS.findall(pathlib.Path(path).read_text(encoding="utf-8", errors="replace"))
    except (FileNotFoundError, IsADirectoryError):
        return []
    except OSError as exc:
        raise RaftError(f"{path} cannot be read: {exc.strerror}. Nothing was changed. Repair or delete it") from None


def _command_path(home: str, program: str) -> str:
    """Return a path of the program in a directory without other programs. holdfast's own also has its Python."""
    if os.path.basename(program) == os.path.basename(COMMAND_LINK):
        return f"{home}/{COMMAND_LINK}"
    return program


def _export(name: str, value: str) -> str:
    return f"BAO_{name}={value}\nVAULT_{name}=$BAO_{name}\nexport BAO_{name} VAULT_{name}\n"


def _unset(name: str) -> str:
    return f"unset BAO_{name} VAULT_{name}\n"


def _token_command(home: str, api: t.Mapping[str, t.Any]) -> str:
    """Return the shell command that prints the token, or "" if it is not stored."""
    reader = f"python3 -c '{READ_TOKEN}'"
    if api["token_command"]:
        words = " ".join(_word(home, argument) for argument in api["token_command"])
        return f'_holdfast_output=$({words} read) && printf %s "$_holdfast_output" | {reader} | {ONLY_A_TOKEN}'
    if api["token_file"]:
        file = _word(home, api["token_file"])
        return f"{reader} {file} < {file}"
    return ""


def _word(home: str, path: str) -> str:
    """Quote a path or an argument for the shell, so that it is also right for another administrator."""
    if relative := _relative(home, path):
        return f"{HOME}/{shlex.quote(relative)}"
    user_home = os.path.expanduser("~")
    if _repository(home) and path.startswith(f"{user_home}/"):
        return f'"$HOME"/{shlex.quote(os.path.relpath(path, user_home))}'
    return shlex.quote(path)


def _relative(home: str, path: str) -> str:
    """Return `path` relative to `home` if both move together, or else ""."""
    if path.startswith(f"{home}/"):
        return os.path.relpath(path, home)
    repository = _repository(home)
    if repository and path.startswith(f"{repository}/"):
        real_path = os.path.join(os.path.realpath(repository), os.path.relpath(path, repository))
        return os.path.relpath(real_path, os.path.realpath(home))
    return ""


def _repository(home: str) -> str:
    """Return the top of the git working tree that contains `home`, or ""."""
    directories = [pathlib.Path(home), *pathlib.Path(home).parents]
    return next((str(directory) for directory in directories if os.path.exists(directory / ".git")), "")
