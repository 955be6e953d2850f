# SPDX-License-Identifier: GPL-3.0-or-later
---
about: certificates of a company's own CA, with an intermediate one, are renewed, and then the CA is replaced, without a
  restart
outage: 1
steps:
  - hosts: {vault1: bookworm, vault2: trixie, vault3: bookworm}
  # `sh issue.sh NAME`: the CA NAME, if it is new, and new certificates of it for all hosts.
  - shell: |
      cat > issue.sh <<'END'
      set -eu
      mkdir -p tls && cd tls
      key() { openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$1"; }
      issue() {  # NAME ISSUER EXTENSIONS
        printf "$3" > extensions
        openssl req -new -key "$1.key" -subj "/CN=$1" |
          openssl x509 -req -days 90 -CA "$2.pem" -CAkey "$2.key" -extfile extensions -out "$1.pem"
      }
      if [ ! -e "$1.pem" ]; then
        key "$1.key" && key "$1-servers.key"
        openssl req -x509 -new -key "$1.key" -subj "/CN=$1" -days 90 -out "$1.pem"
        issue "$1-servers" "$1" 'basicConstraints=critical,CA:true\nkeyUsage=critical,keyCertSign\n'
      fi
      for number in 1 2 3; do
        key "vault$number.key"
        issue "vault$number" "$1-servers" "subjectAltName=IP:192.0.2.1$number\n"
        cat "$1-servers.pem" >> "vault$number.pem"
      done
      END
      cat > shown.sh <<'END'
      set -eu
      for number in 1 2 3; do
        shown=$(openssl s_client -connect "192.0.2.1$number:8200" < /dev/null 2> /dev/null |
          openssl x509 -noout -serial)
        test "$shown" = "$(openssl x509 -noout -serial -in "tls/vault$number.pem")"
      done
      END
      sh issue.sh old
      mkdir -p .holdfast/production/pki
      cp tls/old.pem .holdfast/production/pki/ca.pem
  - variables:
      holdfast_pki: false
      holdfast_tls_cert: "tls/{{ inventory_hostname }}.pem"
      holdfast_tls_key: "tls/{{ inventory_hostname }}.key"
  - play: build
  - shell: sh shown.sh
  - play: build
    changed: 0
  - shell: systemctl show -p MainPID holdfast > /root/before
    host: all
  - shell: sh issue.sh old
  - play: build
  - shell: sh shown.sh
  # The CA is replaced: first both are trusted, then the new one issues the certificates, and then it is alone.
  - shell: sh issue.sh new && sh issue.sh old && cat tls/old.pem tls/new.pem > .holdfast/production/pki/ca.pem
  - play: build
  - shell: sh issue.sh new
  - play: build
  - shell: sh shown.sh
  - shell: cp tls/new.pem .holdfast/production/pki/ca.pem
  - play: build
  - play: build
    changed: 0
  - shell: systemctl show -p MainPID holdfast | cmp - /root/before
    host: all
