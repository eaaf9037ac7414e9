using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using RaftKv.Calls;
using RaftKv.Node;
using RaftKv.Node.Threads;

namespace RaftKv.Coordination;

/// <summary>
/// What lies behind an <see cref="IKeyValueStore"/> and its decorators: clocks, random numbers and the embedded member. A simulation replaces the
/// clocks and numbers with virtual ones.
/// </summary>
internal static class StoreEnvironment
{
    // Bounded, because a decorator might return itself.
    private const int DecoratorDepthMax = 100;

    /// <summary>Returns the store behind all decorators. Requests must not be sent to it, because they would bypass the decorators.</summary>
    public static IKeyValueStore UnwrapDecorators(IKeyValueStore store)
    {
        for (int depth = 0; store is IKeyValueStoreDecorator { InnerStore: { } inner }; depth++)
        {
            store = depth < DecoratorDepthMax
                ? inner
                : throw new InvalidOperationException(
                    $"{store.GetType()}.InnerStore forms a cycle of decorators. InnerStore must return the wrapped store.");
        }
        return store;
    }

    /// <summary>The member in this process that serves the store's requests, or null if the store is remote.</summary>
    public static KeyValueStore? EmbeddedStoreOf(IKeyValueStore store) => UnwrapDecorators(store) as KeyValueStore;

    /// <summary>Whether a member in this process serves the store's requests.</summary>
    public static bool IsEmbedded(IKeyValueStore store) => EmbeddedStoreOf(store) is not null;

    /// <summary>Whether a serializable read is known to lag by less than about a request timeout.</summary>
    /// <remarks>
    /// Never for a client. It spreads its reads over all members, of which one may be cut off, and it batches only linearizable reads.
    /// </remarks>
    public static bool HasRecentCopy(IKeyValueStore store) => EmbeddedStoreOf(store) is { IsReady: true };

    /// <summary>Returns an object that is the same for all callers that may share a request, a watch or a lease.</summary>
    /// <remarks>
    /// A decorator can route or authorize a request by an <see cref="AsyncLocal{T}"/>. Behind one, only callers with the same execution context are
    /// known to reach the same data. Otherwise the result is the store itself.
    /// </remarks>
    public static object SharingScopeOf(IKeyValueStore store) => IsDecorated(store) ? ExecutionContext.Capture() ?? new object() : store;

    /// <summary>Whether requests pass through the application's code.</summary>
    public static bool IsDecorated(IKeyValueStore store) => store is not (KeyValueStore or IRemoteStore);

    /// <summary>Makes the calling <c>async</c> method work for its whole sharing scope, and no longer for the caller that started it.</summary>
    public static void EnterSharingScope(IKeyValueStore store)
    {
        if (!IsDecorated(store))
            AmbientContext.Clear();
    }

    /// <summary>The clock that times holds. It continues while the machine is suspended.</summary>
    public static TimeProvider TimeProviderOf(IKeyValueStore store) =>
        EmbeddedStoreOf(store)?.TimeProvider ?? (UnwrapDecorators(store) as IRemoteStore)?.TimeProvider ?? ContinuousClock.Instance;

    /// <summary>The log of the member or client. A store of an unknown kind has none.</summary>
    public static ILogger LoggerOf(IKeyValueStore store) =>
        EmbeddedStoreOf(store)?.Logger ?? (UnwrapDecorators(store) as IRemoteStore)?.Logger ?? NullLogger.Instance;

    /// <summary>The queues that admit a call before its first step.</summary>
    /// <remarks>Null behind a decorator, which may hang or route to another store. Its calls would then fill the window of all writers.</remarks>
    public static WriteQueues? WriteQueuesOf(IKeyValueStore store) => (store as KeyValueStore)?.WriteQueues ?? (store as IRemoteStore)?.WriteQueues;

    /// <summary>The application's clock by which the store expires leases, if one was configured.</summary>
    public static TimeProvider? CustomLeaseClockOf(IKeyValueStore store) => EmbeddedStoreOf(store)?.CustomLeaseClock;

    /// <summary>Reads the store's record of a restore. A store of an unknown kind has none.</summary>
    public static async ValueTask<RestoreRecord> ReadRestoreAsync(IKeyValueStore store, CancellationToken cancellationToken) =>
        UnwrapDecorators(store) switch
        {
            KeyValueStore member => RestoreRecord.Decode(
                (await member.Records.GetAsync(RestoreRecord.Name, serializable: false, cancellationToken).InPlace())?.Value ?? default),
            IRemoteStore client => await client.ReadRestoreAsync(cancellationToken).InPlace(),
            _ => default,
        };

    /// <summary>Reads what identifies the store's history. All stores of an unknown kind have the same ID.</summary>
    public static ValueTask<HistoryId> ReadHistoryIdAsync(IKeyValueStore store, CancellationToken cancellationToken) =>
        UnwrapDecorators(store) switch
        {
            KeyValueStore member => member.HistoryIdReader.ReadAsync(cancellationToken),
            IRemoteStore client => client.ReadHistoryIdAsync(cancellationToken),
            _ => default,
        };

    /// <summary>The monitor of the member or client. A store of an unknown kind gets a new one, which assumes the default timeout.</summary>
    public static LeaderLossMonitor LeaderLossMonitorOf(IKeyValueStore store) =>
        EmbeddedStoreOf(store)?.LeaderLossMonitor ?? (UnwrapDecorators(store) as IRemoteStore)?.LeaderLossMonitor ?? new LeaderLossMonitor(
            new CallTimeout(TimeProvider.System, new KeyValueStoreOptions().RequestTimeout), (key, options) => store.RangeAsync(key, options));

    /// <summary>The store's record of a restore, without a request. It is current once the caller has written to the store.</summary>
    public static RestoreRecord LastKnownRestoreOf(IKeyValueStore store) =>
        EmbeddedStoreOf(store)?.LocalRestoreRecord ?? (UnwrapDecorators(store) as IRemoteStore)?.LastKnownRestore ?? default;

    /// <summary>Generates a random number for use as a unique ID.</summary>
    public static long NextRandom(IKeyValueStore store) =>
        EmbeddedStoreOf(store)?.NextRandom() ?? Scheduler.FromTimeProvider(TimeProviderOf(store)).NextRandom();
}
