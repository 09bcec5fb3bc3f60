<?php
// php_app.php FRAMEWORK: uses the cache and the locks of Laravel or Symfony, with Predis, which reads from a replica
// until its first write. ../sentinel_applications.py describes how it is run.
// SPDX-License-Identifier: MPL-2.0
declare(strict_types=1);

use Illuminate\Cache\RedisStore;
use Illuminate\Cache\Repository;
use Illuminate\Container\Container;
use Illuminate\Redis\RedisManager;
use Symfony\Component\Cache\Adapter\RedisTagAwareAdapter;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Lock\Store\RedisStore as RedisLockStore;

foreach (['Predis', 'Illuminate/Cache', 'Illuminate/Container', 'Illuminate/Redis', 'Symfony/Component/Cache',
          'Symfony/Component/Lock'] as $package) {
    require_once "$package/autoload.php";
}

function check(bool $condition, string $problem): void
{
    if (!$condition) {
        throw new AssertionError($problem);
    }
}

/** Predis cannot send a user name to a Sentinel, so the Sentinels need no login. */
function sentinels(): array
{
    return array_map(fn ($host) => "tls://$host:" . getenv('SENTINEL_PORT'), explode(' ', getenv('SENTINEL_HOSTS')));
}

function predisOptions(): array
{
    return ['replication' => 'sentinel', 'service' => 'mymaster',
            'parameters' => ['scheme' => 'tls', 'username' => 'jobs', 'password' => getenv('SENTINEL_PASSWORD'),
                             'read_write_timeout' => 10]];
}

/** An instance has new connections, as each request to a PHP application does. */
interface Request
{
    public function put(string $key, int $value, string $tag): void;
    public function get(string $key, string $tag): ?int;
    public function invalidate(string $tag): void;
    /** Returns a function that releases the lock, or null if the lock is taken. */
    public function lock(string $name): ?Closure;
}

class LaravelRequest implements Request
{
    private Repository $cache;

    public function __construct()
    {
        $redis = new RedisManager(new Container(), 'predis', ['default' => [...sentinels(), 'options' => predisOptions()]]);
        $this->cache = new Repository(new RedisStore($redis, 'laravel'));
    }

    public function put(string $key, int $value, string $tag): void
    {
        $this->cache->tags($tag)->put($key, $value, 3600);
    }

    public function get(string $key, string $tag): ?int
    {
        $value = $this->cache->tags($tag)->get($key);
        return $value === null ? null : (int) $value;
    }

    public function invalidate(string $tag): void
    {
        $this->cache->tags($tag)->flush();
    }

    public function lock(string $name): ?Closure
    {
        $lock = $this->cache->lock($name, 3600);
        return $lock->get() ? $lock->release(...) : null;
    }
}

/** Symfony's cache logs errors and goes on, so they would look like missing entries. */
class ThrowingLogger extends Psr\Log\AbstractLogger
{
    public function log($level, $message, array $context = []): void
    {
        throw $context['exception'] ?? new RuntimeException($message);
    }
}

class SymfonyRequest implements Request
{
    private RedisTagAwareAdapter $cache;
    private LockFactory $locks;

    public function __construct()
    {
        $redis = new Predis\Client(sentinels(), predisOptions());
        // If a pipeline is interrupted, Predis reconnects and waits for replies to commands that it has not resent.
        $redis->getConnection()->setRetryLimit(2);
        $this->cache = new RedisTagAwareAdapter($redis, 'symfony', 3600);
        $this->cache->setLogger(new ThrowingLogger());
        $this->locks = new LockFactory(new RedisLockStore($redis));
    }

    public function put(string $key, int $value, string $tag): void
    {
        $this->cache->save($this->cache->getItem($key)->set($value)->tag($tag));
    }

    public function get(string $key, string $tag): ?int
    {
        return $this->cache->getItem($key)->get();
    }

    public function invalidate(string $tag): void
    {
        $this->cache->invalidateTags([$tag]);
    }

    public function lock(string $name): ?Closure
    {
        $lock = $this->locks->createLock($name, 3600, false);
        return $lock->acquire() ? $lock->release(...) : null;
    }
}

function step(string $framework, int $number): void
{
    $writer = new $framework();
    $writer->put("order$number", $number, 'orders');
    $writer->put("draft$number", $number, "drafts$number");
    $writer->invalidate("drafts$number");
    // Predis repeats a command after a failover, so Laravel may find that its own first attempt has taken the lock.
    $release = $writer->lock("lock$number") ?? throw new RuntimeException('a new lock is already taken');

    $reader = new $framework();
    check($reader->get("order$number", 'orders') === $number, "order $number is missing");
    check($reader->get("draft$number", "drafts$number") === null, "draft $number was not invalidated");
    check($reader->lock('leadership') === null, "a second client took the leader's lock");
    $release();
}

function verify(string $framework, array $completed): void
{
    $reader = new $framework();
    foreach ($completed as $number) {
        check($reader->get("order$number", 'orders') === $number, "order $number is missing");
    }
    $reader->invalidate('orders');
    foreach ($completed as $number) {
        check($reader->get("order$number", 'orders') === null, "order $number has lost its tag");
        check($reader->lock("lock$number") !== null, "lock $number was not released");
    }
}

$framework = ['laravel' => LaravelRequest::class, 'symfony' => SymfonyRequest::class][$argv[1]];
check((new $framework())->lock('leadership') !== null, "cannot take the leader's lock");
$completed = [];
while (($request = fgets(STDIN)) !== false) {
    try {
        if ($request === "verify\n") {
            verify($framework, $completed);
        } else {
            step($framework, (int) $request);
            $completed[] = (int) $request;
        }
        echo "ok\n";
    } catch (AssertionError $error) {
        echo "wrong {$error->getMessage()}\n";
    } catch (Exception $error) {
        fwrite(STDERR, "$error\n");
        echo 'failed ', $error::class, ': ', preg_replace('/\s+/', ' ', $error->getMessage()), "\n";
    }
}
