#!/usr/bin/ruby
# frozen_string_literal: true

# client: a safe client on a plain ZeroMQ socket, as explained in doc/reference/protocol-tutorial.md.
# Usage: client.rb ENDPOINT[,ENDPOINT...], with a request on each line of its input: OPERATION MAP KEY [VALUE]
# For authentication, set ZGRID_CURVE=$(zgrid keys show --z85). Debian packages: ruby-ffi-rzmq ruby-msgpack
# SPDX-License-Identifier: MPL-2.0
require 'ffi-rzmq'
require 'msgpack'

# Sends one request at a time, and resends it until some member returns a result.
class Client
  MAYBE = 9
  TIMEOUT = 14
  SESSION_EXPIRED = 15 # Statuses 10 to 15 mean "not executed, try again".
  CURVE = { 'ZMQ_CURVE_PUBLICKEY' => 48, 'ZMQ_CURVE_SECRETKEY' => 49, 'ZMQ_CURVE_SERVERKEY' => 50 }.freeze

  def initialize(*endpoints)
    @endpoints = endpoints
    @last_id = 0
    @context = ZMQ::Context.new
    reconnect
  end

  # Returns [status, value, version, meta]. Every attempt has the same ID, so a write is applied only once.
  def request(operation, map = nil, key = nil, value = nil, **options)
    id = @last_id += 1
    start = now
    while (waited = now - start) < 20
      @session ||= request('HELLO')[1].fetch('session') unless operation == 'HELLO'
      record = [id, operation, map, key, value, options.merge(session: @session, ack: id, announce: true)]
      reply = attempt(id, "ZG\x01".b + record.to_msgpack, waited)
      return reply unless reply[0].between?(MAYBE, SESSION_EXPIRED)

      in_doubt ||= reply[0] == MAYBE
      @session = nil if reply[0] == SESSION_EXPIRED
      break if reply[0] == SESSION_EXPIRED && in_doubt # A new session would not recognize an earlier attempt.

      reconnect
      sleep 0.05
    end
    raise IOError, 'the request got no result; if it was a write, it may have been applied'
  end

  private

  # Moves to the next member. A new socket has no queued requests or late replies, and retries a rejected key.
  def reconnect
    @socket&.close
    @socket = @context.socket(ZMQ::DEALER)
    # IMMEDIATE keeps the socket from queuing a request for a member that is not connected.
    { ZMQ::IMMEDIATE => 1, ZMQ::SNDTIMEO => 50, ZMQ::RCVTIMEO => 50, ZMQ::LINGER => 0 }
      .each { |option, value| check(@socket.setsockopt(option, value)) }
    # Socket#setsockopt does not know the CURVE options, so they go straight to libzmq.
    ENV.fetch('ZGRID_CURVE', '').split.each_slice(2) do |option, key|
      check(LibZMQ.zmq_setsockopt(@socket.socket, CURVE.fetch(option), key, key.bytesize))
    end
    check(@socket.connect(@endpoints.rotate!.last))
  end

  # Sends a request once. Each attempt gets more time, and so does a large message, in case the link is slow.
  def attempt(id, body, waited)
    return [TIMEOUT] unless succeeds_within?(0.25 + (waited / 4)) { @socket.send_string(body) }

    size = body.bytesize
    while succeeds_within?(0.5 + waited + [size / 500_000.0, 15].min) { @socket.recv_string(body) }
      number, *reply = MessagePack::Unpacker.new.feed(body.byteslice(3..)).read
      return number == id ? reply : [MAYBE] unless reply[0] == 'LARGE'

      size = reply[1] # The server has announced a large reply.
    end
    [MAYBE]
  end

  # Repeats a call on the socket until it succeeds or the time is up, so that a signal does not shorten the wait.
  def succeeds_within?(seconds)
    deadline = now + seconds
    succeeded = yield >= 0 until succeeded || now > deadline
    succeeded
  end

  def check(result)
    return if result >= 0 || ZMQ::Util.errno == Errno::EINTR::Errno

    raise ArgumentError, "cannot set up the socket: #{ZMQ::Util.error_string}"
  end

  def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
end

if $PROGRAM_NAME == __FILE__
  client = Client.new(*ARGV.fetch(0, 'tcp://127.0.0.1:3320').split(','))
  $stdout.sync = true
  $stdin.each_line.grep(/\S/) do |line|
    status, value = client.request(*line.split)
    puts value.nil? ? "status #{status}" : "status #{status} value #{value}"
  end
end
