# The program of bad_storage.sh's pods: CLAIM NUMBER. It writes at its start and its end, never syncs, and records
# each success in /signs. A write is a directory, which the file server can store too, or a sector.
# shellcheck shell=sh
claim=$1 pod=$2
id=w-$pod-$(cut -c -8 /proc/sys/kernel/random/uuid)

alive() { echo "$id" >>"/signs/$claim.alive"; }
write() {
    alive
    if [ -b "/$claim" ]; then
        echo "$id-$1" | dd "of=/$claim" conv=sync "seek=$(wc -l <"/signs/$claim.alive")"
    else
        mkdir "/$claim/$id-$1"
    fi && echo "$id-$1" >>"/signs/$claim.written"
    alive
}

# The volumes below /own last as long as the pod. Those below /given have a file from the API or an image.
check_other_volumes() {
    for volume in /own/*; do
        sign=/signs/$pod.${volume##*/}.marked
        [ -e "$volume/mark" ] || [ ! -e "$sign" ] || echo "pod $pod has lost $volume" >>/signs/lost
        touch "$volume/mark" && touch "$sign"
    done
    for file in secret/word downward/name projected/word image/bin/busybox; do
        [ -s "/given/$file" ] || echo "pod $pod lacks /given/$file" >>/signs/lost
    done
}

trap 'sleep 1; write last; check_other_volumes; exit' TERM
check_other_volumes
write first
until [ -e "/signs/$claim.crash" ]; do
    alive
    sleep 1
done
rm "/signs/$claim.crash"
