# A logind of the story's own: Debian's, on a bus of its own, in mounts of its own, with tests/e2e/lib/systemd_bus.c in the place
# of systemd. Sourced after lib.sh; what is started then finds it as the machine's. $work/poweroff gets a line when the machine would end.
cat >"$work/bus.conf" <<XML
<!DOCTYPE busconfig PUBLIC "-//freedesktop//DTD D-Bus Bus Configuration 1.0//EN" "http://www.freedesktop.org/standards/dbus/1.0/busconfig.dtd">
<busconfig><type>system</type><listen>unix:path=$work/bus</listen><auth>EXTERNAL</auth>
<policy context="default"><allow send_destination="*" eavesdrop="true"/><allow eavesdrop="true"/><allow own="*"/><allow user="*"/></policy></busconfig>
XML
export DBUS_SYSTEM_BUS_ADDRESS=unix:path=$work/bus
"${CC_TEST:-gcc}" -o "$work/systemd_bus" tests/e2e/lib/systemd_bus.c -lsystemd || fail "tests/e2e/lib/systemd_bus.c"
dbus-daemon --config-file="$work/bus.conf" --nofork --nopidfile 2>"$work/bus.log" &
helpers+=("$!")
until_true 5 "the bus" test -S "$work/bus"
"$work/systemd_bus" >"$work/poweroff" 2>"$work/systemd_bus.log" &
helpers+=("$!")
printf '[Login]\nInhibitDelayMaxSec=60\n' >"$work/logind.conf"
# shellcheck disable=SC2016 # expanded in there
unshare -m --propagation private sh -c 'mount -t tmpfs none /run && mkdir -p /run/systemd/system /run/udev &&
    { [ -e /etc/systemd/logind.conf ] || { mount -t tmpfs none /etc/systemd && touch /etc/systemd/logind.conf; }; } &&
    mount --bind "$1" /etc/systemd/logind.conf && exec /lib/systemd/systemd-logind' sh "$work/logind.conf" 2>"$work/logind.log" &
helpers+=("$!")
logind() { # method, arguments: what it answers
    dbus-send --system --reply-timeout=2000 --print-reply --dest=org.freedesktop.login1 /org/freedesktop/login1 "org.freedesktop.login1.Manager.$1" "${@:2}"
}
until_true 5 "logind" logind ListInhibitors
