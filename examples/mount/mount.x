/* mount.x: MOUNT version 3, by which a client of NFS asks what a host exports. */

#include "../../idl/mount.x"
