# The program of bad_storage.sh's pods: CLAIM NUMBER. It writes at its start and its end, never syncs, and records
# each success in /signs. A write is a directory, which the file server can store too, or a sector.
# shellcheck shell=sh
claim=$1
id=w-$2-$(cut -c -8 /proc/sys/kernel/random/uuid)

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

trap 'sleep 1; write last; exit' TERM
[ -e /scratch/mark ] || [ ! -e "/signs/$2.ran" ] || echo "pod $2 has lost its emptyDir" >>/signs/lost
touch /scratch/mark "/signs/$2.ran"
write first
until [ -e "/signs/$claim.crash" ]; do
    alive
    sleep 1
done
rm "/signs/$claim.crash"
