using System.Runtime.CompilerServices;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Persistence;

/// <summary>Hands out the reserved numbers of an open log, each only once. Thread-safe.</summary>
/// <remarks>
/// A number shows in the log only when its first write is durable, so a search of the log would give concurrent callers the same one. Tests:
/// SharedGroupLogTests.
/// </remarks>
internal static class WalGroupIdAllocator
{
    // The callers share nothing but the log, because anyone can create an EntryStore for it.
    private static readonly ConditionalWeakTable<WriteAheadLog, StrongBox<long>> LastIds = [];

    public static long Allocate(WriteAheadLog log) =>
        Interlocked.Increment(ref LastIds.GetValue(log, static log => new StrongBox<long>(FindLastId(log))).Value);

    // A redirect counts too, because damage may have destroyed everything under its target.
    private static long FindLastId(WriteAheadLog log) => log.Groups.Where(static id => id != LogDamageRecorder.MarkerWalGroupId)
        .Select(id => id < WalGroupIdMapper.FirstReservedId ? WalGroupIdMapper.Resolve(log, id) : id)
        .Append(WalGroupIdMapper.FirstReservedId - 1).Max();
}
