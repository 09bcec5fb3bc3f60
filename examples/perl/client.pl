#!/usr/bin/perl
#  client: a safe client on a plain ZeroMQ socket, as explained in doc/reference/protocol-tutorial.md.
#  Usage: client.pl ENDPOINT[,ENDPOINT...] [-]
#  With "-", it sends each line of its input, OPERATION MAP KEY [VALUE], instead of running a demonstration.
#  For authentication, set ZGRID_CURVE=$(zgrid keys show --z85). Debian packages: libzmq-ffi-perl libdata-messagepack-perl
#  SPDX-License-Identifier: MPL-2.0
use strict;
use warnings;
use Data::MessagePack;
use Errno qw(EINTR);
use List::Util qw(min);
use Time::HiRes qw(clock_gettime sleep CLOCK_MONOTONIC);
use ZMQ::FFI qw(ZMQ_DEALER ZMQ_IMMEDIATE ZMQ_RCVTIMEO ZMQ_SNDTIMEO);

my ($MAYBE, $TIMEOUT, $SESSION_EXPIRED) = (9, 14, 15);    # Statuses 10 to 15 mean "not executed, try again".
my ($list, $source) = @ARGV;
my @endpoints = split /,/, $list // 'tcp://127.0.0.1:3320';
my %curve = split ' ', $ENV{ZGRID_CURVE} // '';
my ($context, $last_id, $session, $socket) = (ZMQ::FFI->new, 0);
reconnect();

sub now { return clock_gettime(CLOCK_MONOTONIC) }

#  Moves to the next member. A new socket has no queued requests or late replies, and retries a rejected key.
sub reconnect {
    $socket = $context->socket(ZMQ_DEALER);
    $socket->set(ZMQ_IMMEDIATE, 'int', 1);    # Never queue a request for a member that is not connected.
    $socket->set($_, 'int', 50) for ZMQ_SNDTIMEO, ZMQ_RCVTIMEO;
    $socket->set_linger(0);
    $socket->set(ZMQ::FFI::Constants->$_, 'string', $curve{$_}) for keys %curve;
    $socket->die_on_error(0);
    push @endpoints, shift @endpoints;
    $socket->connect($endpoints[-1]);
    return if !$socket->has_error || $socket->last_errno == EINTR;
    die "cannot connect to $endpoints[-1]: ", $socket->last_strerror, "\n";
}

#  Repeats a call on the socket until it succeeds or the time is up, so that a signal does not shorten the wait.
sub succeeds_within {
    my ($seconds, $call) = @_;
    my $deadline = now() + $seconds;
    do { $call->() } while $socket->has_error && now() < $deadline;
    return !$socket->has_error;
}

#  Sends a request once. Each attempt gets more time, and so does a large message, in case the link is slow.
sub attempt {
    my ($id, $body, $waited) = @_;
    succeeds_within(0.25 + $waited / 4, sub { $socket->send($body) }) or return $TIMEOUT;
    my $size = length $body;
    while (succeeds_within(0.5 + $waited + min($size / 500_000, 15), sub { $body = $socket->recv })) {
        my $unpacker = Data::MessagePack::Unpacker->new;
        $unpacker->execute($body, 3);
        my ($number, @reply) = @{ $unpacker->data };
        return $number == $id ? @reply : $MAYBE if $reply[0] ne 'LARGE';
        $size = $reply[1];    # The server has announced a large reply.
    }
    return $MAYBE;
}

#  Returns (status, value, version, meta). Every attempt has the same ID, so a write is applied only once.
sub request {
    my ($op, $map, $key, $value, %options) = @_;
    my ($id, $start, $in_doubt) = (++$last_id, now(), 0);
    while ((my $waited = now() - $start) < 20) {
        $session //= (request('HELLO'))[1]{session} if $op ne 'HELLO';
        @options{qw(session ack announce)} = ($session, $id, Data::MessagePack::true);
        my @reply = attempt($id, "ZG\x01" . Data::MessagePack->pack([$id, $op, $map, $key, $value, \%options]), $waited);
        return @reply if $reply[0] < $MAYBE || $reply[0] > $SESSION_EXPIRED;
        $in_doubt ||= $reply[0] == $MAYBE;
        if ($reply[0] == $SESSION_EXPIRED) {
            undef $session;
            last if $in_doubt;    # A new session would not recognize an attempt that was executed in the old one.
        }
        reconnect();
        sleep 0.05;
    }
    die "the request got no result; if it was a write, it may have been applied\n";
}

if (($source // '') eq '-') {
    STDOUT->autoflush;
    while (my $line = readline STDIN) {
        my @words = split ' ', $line or next;
        my ($status, $value) = request(@words);
        print "status $status", defined $value ? " value $value" : '', "\n";
    }
    exit;
}
my @names = qw(OK NOTFOUND EXISTS);
for my $request (['PUT', 'perl', 'camel', 'one hump'], ['GET', 'perl', 'camel'], ['GET', 'perl', 'llama'],
    ['PUT', 'perl', 'camel', 'two', nx => Data::MessagePack::true()], ['INCR', 'perl', '{camel}s', 2]) {
    my ($status, $value) = request(@$request);
    printf "%s %s: %s%s\n", @$request[0, 2], $names[$status] // "status $status", defined $value ? " $value" : '';
}
request('DEL', 'perl', $_) for 'camel', '{camel}s';
