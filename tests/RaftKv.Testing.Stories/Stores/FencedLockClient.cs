using RaftKv.Raft;
using RaftKv.Testing.Checkers;
using RaftKv.Testing.Histories;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>A client that builds a lock from transactions, and fences its writes with it. <see cref="LockSafety"/> checks those writes.</summary>
internal sealed class FencedLockClient(KeyValueWorkload workload, StoreCallRecorder calls, string client)
{
    public const string LockPrefix = "lock/";
    public const string FencedKeyPrefix = "fenced/";

    private const long LockHolderPauseMicrosMax = 40_000;
    private const int FencedWritesPerLock = 3;

    // Acquires a lock, makes a few fenced writes, and releases it. If another client holds the lock, this breaks that hold instead. It also releases
    // after an unknown outcome, and sometimes abandons the lock.
    public async Task LockWriteAndUnlockAsync(SimulatedNode node, string name, string token, SplittableRandom random)
    {
        string key = LockPrefix + name;
        StoreAnswer? response = await calls.CallAndRecordAsync(client, node, $"txn {key}=- ? put {key} {token} : get {key}").ConfigureAwait(false);
        if (response is { Succeeded: false })
        {
            await workload.PauseAsync(random.Next(LockHolderPauseMicrosMax)).ConfigureAwait(false);
            token = response.Results[0];
        }
        else
        {
            for (int writeNumber = 1; response is { Succeeded: true } && writeNumber <= FencedWritesPerLock; writeNumber++)
            {
                await workload.PauseAsync(random.Next(LockHolderPauseMicrosMax)).ConfigureAwait(false);
                string putCallText = FormattableString.Invariant($"put {FencedKeyPrefix}{name} {token}.{writeNumber}");
                response = await calls.CallAndRecordAsync(client, node, $"txn {key}={token} ? {putCallText} : get {key}").ConfigureAwait(false);
            }
            if (random.Chance(0.2))
                return;
        }
        await calls.CallAndRecordAsync(client, node, $"txn {key}={token} ? del {key} :").ConfigureAwait(false);
    }
}
