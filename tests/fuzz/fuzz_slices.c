//  fuzz_slices: large messages between members, which travel in slices. The input is a series of slices, each
//  preceded by its size in one byte. The receiver must keep to its memory limit, and every message that it
//  assembles must arrive unchanged when it is sliced and sent again.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>

#include "fuzz.h"
#include "protocol/zmtp/zmtp_slices.h"

#define FRAMES_MAX 8
#define BUFFER_MIN 4096 // Buffers may be rounded up to this size

static const zmtp_limits_t s_limits = { .frame_max = 1000, .message_max = 2000 };
static const zmtp_limits_t s_no_limits = { .frame_max = UINT32_MAX, .message_max = UINT32_MAX };

static void
s_send (const bytes_t *frames, size_t count, zmtp_conn_t *conn)
{
    zmtp_slices_t *sender = zmtp_slices_new ();
    bytes_t copies[FRAMES_MAX];
    buf_t memory = BUF_INIT;
    memcpy (copies, frames, count * sizeof *frames);
    buf_reserve (&memory, 1);
    buf_add (&memory, frames[count - 1].data, frames[count - 1].size);
    copies[count - 1] = buf_bytes (&memory);
    bool is_sent = sender && zmtp_slices_add (sender, copies, count, &memory);
    while (is_sent && zmtp_slices_queued (sender))
        is_sent = zmtp_slices_send (sender, conn);
    assert (is_sent);
    zmtp_slices_destroy (&sender);
}

static void
s_check_round_trip (const bytes_t *frames, size_t count)
{
    zmtp_conn_t conn = { .begin = 0 };
    zmtp_slices_t *receiver = zmtp_slices_new ();
    bytes_t slice[2], received[FRAMES_MAX];
    zmtp_conn_step_t step = ZMTP_CONN_INCOMPLETE;
    s_send (frames, count, &conn);
    buf_add (&conn.in, conn.out.data, conn.out.size);
    while (step == ZMTP_CONN_INCOMPLETE && zmtp_conn_scan (&conn, &s_no_limits) == ZMTP_CONN_COMPLETE) {
        size_t taken = zmtp_conn_take (&conn, slice, 2);
        assert (zmtp_is_slice (slice, taken));
        step = zmtp_slices_receive (receiver, slice[1], &s_no_limits);
    }
    assert (step == ZMTP_CONN_COMPLETE);
    size_t taken = zmtp_slices_take (receiver, received, FRAMES_MAX);
    assert (taken == count);
    for (size_t at = 0; at < count; at++)
        assert (bytes_equal (received[at], frames[at]));
    zmtp_slices_destroy (&receiver);
    zmtp_conn_clear (&conn);
}

//  An input is too short to fill a slice, so a few of them also send a message that needs several.
static void
s_check_large_message (bytes_t input)
{
    buf_t large = BUF_INIT;
    size_t size = 2 * ZMTP_SLICE_SIZE + input.size - 3;
    for (uint64_t offset = 0; offset < size; offset += sizeof offset)
        buf_add (&large, &offset, sizeof offset);
    s_check_round_trip ((bytes_t[]) { input, bytes_of (large.data, size) }, 2);
    buf_clear (&large);
}

int
LLVMFuzzerTestOneInput (const uint8_t *data, size_t size)
{
    zmtp_slices_t *slices = zmtp_slices_new ();
    zmtp_conn_step_t step = ZMTP_CONN_INCOMPLETE;
    bytes_t rest = bytes_of (data, size), frames[FRAMES_MAX];
    uint8_t wanted;
    assert (slices);
    while ((step == ZMTP_CONN_INCOMPLETE || step == ZMTP_CONN_COMPLETE) && bytes_take (&rest, &wanted, 1)) {
        bytes_t slice = bytes_of (rest.data, wanted < rest.size ? wanted : rest.size);
        rest = bytes_after (rest, slice.size);
        step = zmtp_slices_receive (slices, slice, &s_limits);
        assert (zmtp_slices_held (slices) <= 2 * s_limits.message_max + BUFFER_MIN);
        assert (step != ZMTP_CONN_INCOMPLETE || zmtp_slices_wanted (slices) <= s_limits.frame_max);
        size_t count = step == ZMTP_CONN_COMPLETE ? zmtp_slices_take (slices, frames, FRAMES_MAX) : 0;
        if (count && count <= FRAMES_MAX)
            s_check_round_trip (frames, count);
    }
    zmtp_slices_destroy (&slices);
    if (size > 0 && size < 6 && data[0] == 'L')
        s_check_large_message (bytes_of (data, size));
    return 0;
}
