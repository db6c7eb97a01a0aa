# A real sshd for each simulated host of hosts.bash, in that host's network namespace, with keys and configuration under $work.
# Sourced after lib.sh and before hosts.bash, by a test that has set `own_mounts`: /run and /etc/passwd become the test's own.
sshd=$(PATH=$PATH:/usr/sbin command -v sshd) || fail "sshd is missing: run tools/deps.sh long"
ssh_port=2222
mkdir -p "$work/ssh/path" "$work/ssh/home"
{
    grep -vE '^(root|sshd):' /etc/passwd
    echo "root:*:0:0::$work/ssh/home:/bin/sh"
    echo "sshd:*:65533:65534::/run/sshd:/usr/sbin/nologin"
} >"$work/ssh/passwd"
{ mount -t tmpfs -o mode=755 run /run && mkdir /run/netns /run/sshd && mount --bind "$work/ssh/passwd" /etc/passwd; } || fail "private mounts"
ssh-keygen -q -t ed25519 -N '' -f "$work/ssh/id" || fail ssh-keygen
ssh_options="-F /dev/null -p $ssh_port -i $work/ssh/id -oIdentitiesOnly=yes -oUserKnownHostsFile=$work/ssh/known_hosts -oKexAlgorithms=curve25519-sha256"

sshd_listens() { on "$1" ss -Hltn "sport = :$ssh_port" | grep .; }
sshd_start() { # host; its sessions find programs in $work/ssh/path/HOST first
    local at=$work/ssh/$1
    ssh-keygen -q -t ed25519 -N '' -f "$at.key" || fail ssh-keygen
    echo "[$network.$1]:$ssh_port $(<"$at.key.pub")" >>"$work/ssh/known_hosts"
    mkdir "$work/ssh/path/$1"
    cat >"$at.conf" <<END
ListenAddress $network.$1:$ssh_port
HostKey $at.key
AuthorizedKeysFile $work/ssh/id.pub
AuthenticationMethods publickey
PidFile none
StrictModes no
UsePAM no
SetEnv PATH=$work/ssh/path/$1:/usr/sbin:/usr/bin:/sbin:/bin
END
    nsenter --net="/run/netns/$name-$1" ${mounts[$1]:+--mount="/proc/${mounts[$1]}/ns/mnt"} "$sshd" -D -e -f "$at.conf" 2>"$work/sshd-$1.log" &
    helpers+=("$!")
    until_true 10 "sshd listens on host $1" sshd_listens "$1" >/dev/null
}
