<?php
// php_steps.php LIBRARY: the program for Predis and phpredis. ../library_matrix.py describes how it is run.
// SPDX-License-Identifier: MPL-2.0
declare(strict_types=1);

/** Predis reconnects by itself, so one client serves all steps. */
function predis(array $addresses, string|false $master): Closure
{
    require_once 'Predis/Autoloader.php';
    Predis\Autoloader::register();
    $urls = array_map(fn ($address) => "tcp://$address", $addresses);
    $client = $master ? new Predis\Client($urls, ['replication' => 'sentinel', 'service' => $master])
                      : new Predis\Client($urls[0]);
    return fn () => $client;
}

/** phpredis only offers the Sentinel commands, and leaves it to the application to ask one Sentinel after another. */
function findMaster(array $addresses, string $master): array
{
    foreach ($addresses as $address) {
        [$host, $port] = explode(':', $address);
        try {
            $sentinel = version_compare(phpversion('redis'), '6', '<')
                ? new RedisSentinel($host, (int) $port) : new RedisSentinel(['host' => $host, 'port' => (int) $port]);
            if ($found = $sentinel->getMasterAddrByName($master)) {
                return $found;
            }
        } catch (RedisException $error) {
            error_log("$address: {$error->getMessage()}");
        }
    }
    throw new RuntimeException('no Sentinel names a master');
}

/** phpredis gives up on a connection after a few attempts, so each error is followed by a new one. */
function phpredis(array $addresses, string|false $master): Closure
{
    return function () use ($addresses, $master) {
        [$host, $port] = $master ? findMaster($addresses, $master) : explode(':', $addresses[0]);
        $client = new Redis();
        $client->connect($host, (int) $port);
        return $client;
    };
}

$connect = $argv[1](explode(' ', getenv('ADDRESSES')), getenv('MASTER'));
$client = null;
while ($line = fgets(STDIN)) {
    $words = explode(' ', trim($line));
    $writing = array_shift($words) === 'MSET';
    try {
        $client ??= $connect();
        $reply = $writing ? $client->mset(array_column(array_chunk($words, 2), 1, 0)) : $client->mget($words);
        if ($reply === false) {
            throw new RuntimeException((string) $client->getLastError());
        }
        echo 'ok ', $writing ? '' : implode(' ', $reply), "\n";
    } catch (Exception $error) {
        $client = null;
        echo 'failed ', strtr($error->getMessage(), "\n", ' '), "\n";
    }
}
