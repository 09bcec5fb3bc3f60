//  prefetch: declares functions that do nothing but prefetch memory.
//  SPDX-License-Identifier: MPL-2.0
#ifndef PREFETCH_H_INCLUDED
#define PREFETCH_H_INCLUDED

//  GCC decides that such a function has no effect, and removes the calls that it has not inlined yet.
#define PREFETCH_INLINE static inline __attribute__ ((always_inline))

#endif
