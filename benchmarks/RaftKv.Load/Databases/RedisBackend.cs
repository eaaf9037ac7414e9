using StackExchange.Redis;

namespace RaftKv.Load.Databases;

/// <summary>Locks on one Redis server that stores nothing on disk. A waiter polls, because Redis has no wait queue for a key.</summary>
internal sealed class RedisBackend(IDatabase database) : ILockBackend
{
    private const string Release = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end";

    private static readonly TimeSpan TimeToLive = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);

    public static ServerProcess CreateServer(string directory, params string[] settings)
    {
        int port = Loopback.FreePorts(1)[0];
        return new ServerProcess(
            ["redis-server", "--bind", "127.0.0.1", "--port", $"{port}", "--save", "", "--dir", directory, .. settings], $"127.0.0.1:{port}");
    }

    public static async Task<RedisBackend> StartAsync(string address) =>
        new((await ConnectionMultiplexer.ConnectAsync($"{address},abortConnect=false")).GetDatabase());

    public async Task LockAsync(int number)
    {
        (RedisKey key, RedisValue owner) = ($"locks/{number}", Random.Shared.NextInt64());
        while (!await database.StringSetAsync(key, owner, TimeToLive, When.NotExists))
            await Task.Delay(PollInterval);
        await database.ScriptEvaluateAsync(Release, [key], [owner]);
    }
}
