using System.Collections.Concurrent;
using Medallion.Threading.Redis;
using StackExchange.Redis;

namespace RaftKv.Load.Databases;

/// <summary>Locks of DistributedLock.Redis with its default options, on independent servers that flush every write.</summary>
internal sealed class RedLockBackend(RedisDistributedSynchronizationProvider provider) : ILockBackend
{
    private readonly ConcurrentDictionary<int, RedisDistributedLock> _locks = [];

    public static ServerProcess StartServer(string directory)
    {
        ServerProcess server = RedisBackend.CreateServer(
            Directory.CreateDirectory(directory).FullName, "--appendonly", "yes", "--appendfsync", "always", "--auto-aof-rewrite-percentage", "0");
        server.Start();
        return server;
    }

    public static async Task<RedLockBackend> StartAsync(string addresses)
    {
        ConnectionMultiplexer[] connections =
            await Task.WhenAll(addresses.Split(',').Select(static address => ConnectionMultiplexer.ConnectAsync($"{address},abortConnect=false")));
        IDatabase[] databases = [.. connections.Select(static connection => connection.GetDatabase())];
        // RedLock would also work with two servers, and be measured with less work.
        await Task.WhenAll(databases.Select(static database => database.PingAsync()));
        return new RedLockBackend(new RedisDistributedSynchronizationProvider(databases));
    }

    public async Task LockAsync(int number) =>
        await (await _locks.GetOrAdd(number, static (key, from) => from.CreateLock($"locks/{key}"), provider).AcquireAsync()).DisposeAsync();
}
