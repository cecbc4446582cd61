/// How jemalloc, which the member is linked with, behaves: it reads this name when the process
/// starts, and MALLOC_CONF after it.
///
/// Few arenas, since few threads allocate at a time; small caches a thread, for there are two dozen
/// of them; and what was freed goes back to the system after a second, also from a member that has
/// nothing to do. The caches include OpenSSL's 17 KB buffers, which it allocates for each record.
/// By default, a cache is trimmed after every 64 KiB of allocations, which is four such records.
extern "C" {
extern const char* malloc_conf;
const char* malloc_conf =
    "narenas:2,lg_tcache_max:15,tcache_nslots_large:2,tcache_nslots_small_max:32,"
    "tcache_nslots_small_min:2,lg_tcache_nslots_mul:-1,dirty_decay_ms:1000,"
    "tcache_gc_incr_bytes:1048576,background_thread:true,max_background_threads:1";
}
