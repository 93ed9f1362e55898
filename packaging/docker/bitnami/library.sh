#!/usr/bin/env bash
# The functions that the scripts in Bitnami's charts expect from the image. Some of those scripts run without a
# writable /tmp, so nothing here uses a here-document.

info() { echo "INFO $*" >&2; }
warn() { echo "WARN $*" >&2; }
error() { echo "ERROR $*" >&2; }
debug() { if is_boolean_yes "${BITNAMI_DEBUG-}"; then echo "DEBUG $*" >&2; fi; }

is_boolean_yes() { [[ ${1-} =~ ^(1|[Yy][Ee][Ss]|[Tt][Rr][Uu][Ee])$ ]]; }
is_empty_value() { [[ -z ${1-} ]]; }

# retry_while COMMAND [ATTEMPTS [SECONDS]]: repeats a command, which is split at spaces, until it succeeds.
retry_while() {
  local left=${2:-12}
  until $1; do
    ((--left > 0)) || return 1
    sleep "${3:-5}"
  done
}

# replace_in_file FILE PATTERN REPLACEMENT [false]: as sed does, with an extended pattern, or a basic one after false.
# The file may be a mount point, so it is overwritten and not renamed.
replace_in_file() {
  local flags=-Ee text
  if [[ ${4-} == false ]]; then flags=-e; fi
  text=$(sed "$flags" "$(printf 's\037%s\037%s\037g' "$2" "$3")" "$1") && printf '%s\n' "$text" >"$1"
}

# kafka_common_conf_set FILE KEY VALUE: sets a property. It is enough to append it, since a key's last value counts.
kafka_common_conf_set() { printf '\n%s=%s\n' "$2" "$3" >>"$1"; }
kafka_server_conf_set() { kafka_common_conf_set "${KAFKA_CONF_FILE:?}" "$@"; }
