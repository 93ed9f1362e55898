#!/bin/bash
# The functions of the shells that follow the manual. HOME is a machine's folder in WORK. MANUAL is the tree with the
# pages: REPO, or that of the previous release.

set_up_network() {
  ip link set lo up
  {
    echo "127.0.0.1 localhost"
    for i in 1 2 3 4; do printf '127.0.1.%s kafka%s\n127.0.2.%s zk%s\n' "$i" "$i" "$i" "$i"; done
    echo "127.0.1.1 k1.example.com"
    printf '127.0.3.%s\n' "1 old1" "2 standby1" "3 new1"
  } >"$WORK/hosts"
  mount --bind "$WORK/hosts" /etc/hosts
}

# set_up_machine NAME hides the host's folders that the manual writes to. What the test needs stays visible.
set_up_machine() {
  local folder
  hostname "$1"
  export ID=${1//[a-z]/}
  for folder in "$WORK" "$REPO" "$MANUAL" "$GOROOT" "$GOCACHE" "$GOMODCACHE"; do
    mkdir -p "$HOME/root$folder"
    mount --bind "$folder" "$HOME/root$folder"
  done
  mkdir -p "$HOME"/root/{tmp,var/lib,var/backups} "$HOME/work"
  cd "$HOME/root" || return
  for folder in var tmp; do mount --no-canonicalize --rbind "$folder" "/$folder"; done
  cd "$HOME/work" || return
  set -o pipefail
}

# paste_block FILE goes on after a failed command, as a terminal does, and reports it.
paste_block() {
  trap 'echo "[exit status $?] $BASH_COMMAND"' ERR
  # shellcheck disable=SC1090 # the file is a block of the manual
  . "$1"
  trap - ERR
}

serve_block() { start . "$1"; }

# start COMMAND... runs the machine's server as if in a terminal of its own.
start() {
  set -m
  (
    set -e
    trap : TERM
    "$@"
  ) >>"$HOME/output.log" 2>&1 &
  server=$!
  set +m
}

# stop ends the server, and fails unless its shutdown is clean.
stop() { kill -- "-$server" && wait "$server"; }

start_node() { start kalda server server.properties; }
restart_node() { stop && start_node && ready "" --retry 200 --retry-delay 1 --retry-all-errors; }

# ready [ADDRESS [OPTION...]] asks the machine's own node by default.
ready() {
  local route=${1:-$(hostname):9404}/health/ready
  if grep -qs '^kalda.http.ssl.enable=true' server.properties; then
    curl -sS --fail-with-body "${@:2}" --cacert tls/ca.crt "https://$route"
  else
    curl -sS --fail-with-body "${@:2}" "http://$route"
  fi
}

fails() { ! "$@"; }
checkout() { rsync -a --exclude={.git,/bin,/dist,'/data*',testdata} "$REPO/" .; }

# init_cluster FOLDER HOSTS [OPTION...] runs kalda init. The machines share one network, so each binds its own address.
# They also share their cores with other suites, so the short timeouts go, as the checklist advises.
init_cluster() {
  kalda init "$WORK/$1" --nodes "$2" --bind-host --override group.initial.rebalance.delay.ms=0 \
    --override offsets.topic.num.partitions=3 "${@:3}" &&
    sed -i -E '/^(broker|controller.quorum)\..*\.ms=/d' "$WORK/$1"/*/server.properties
}

# operate FOLDER makes the machine the administrator's computer too.
operate() {
  ln -sfn "$WORK/$1" "$1"
  export KALDA_PROFILE=$PWD/$1/admin.properties
  # shellcheck disable=SC2034 # the pages use it
  PASSWORD=$(sed -n 's/.*password="\(.*\)";/\1/p' "$KALDA_PROFILE")
}

copy_folder() { cp -r "$WORK/$1/$(hostname)/." .; }

# deploy FOLDER formats and starts the machine's node.
deploy() { operate "$1" && copy_folder "$1" && kalda storage format -c server.properties && start_node; }

# bind_host filters a page's listeners as --bind-host would have written them.
bind_host() { sed "s|://:|://$(hostname):|g"; }

# issue HOST SERIAL prints a key and a certificate from the clients' authority.
issue() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout - -days 90 -subj "/CN=$1" -set_serial "$2" \
    -addext "subjectAltName=DNS:$1" -addext basicConstraints=CA:FALSE \
    -CA cluster/authority/clients-1.crt -CAkey cluster/authority/clients-1.key
}

# start_single_node makes the machine a plaintext cluster of its own, for the previous release's scripts.
start_single_node() {
  local host
  host=$(hostname)
  printf '%s\n' process.roles=broker,controller node.id=1 controller.listener.names=CONTROLLER \
    "listeners=PLAINTEXT://$host:9092,CONTROLLER://$host:9093" "controller.quorum.bootstrap.servers=$host:9093" \
    log.dirs=/var/lib/kalda/kafka "kalda.http.listener=$host:9404" group.initial.rebalance.delay.ms=0 \
    offsets.topic.{replication.factor,num.partitions}=1 >server.properties
  kalda storage format -c server.properties -t "$(kalda storage random-uuid)" --standalone && start_node
}

# admin TOOL ARGUMENT... runs a tool on the three-node cluster.
admin() { kalda "$1" --bootstrap-server kafka1:9092 ${KALDA_PROFILE:+--command-config "$KALDA_PROFILE"} "${@:2}"; }

# records TOPIC COUNT prints that many records of the three-node cluster, sorted.
records() { admin consume "$1" --max-messages "$2" --timeout-ms 20000 | sort | xargs; }

# printed PAGE LANGUAGE N prints the Nth block in that language of a how-to page.
printed() {
  awk -v fence="\`\`\`$2" -v n="$3" '$1 ~ /^```/ { on = $1 == fence && ++seen == n; next } on' "$MANUAL/docs/how-to/$1.md" |
    sed 's/^ *//'
}
