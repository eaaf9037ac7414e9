using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using RaftKv.Calls;
using RaftKv.Diagnostics;
using RaftKv.Housekeeping;
using RaftKv.Node;
using RaftKv.Node.Threads;

namespace RaftKv;

/// <summary>What features need of a store besides <see cref="IKeyValueStore"/>: its clock, log, random numbers, history and fast paths.</summary>
/// <remarks>
/// The embedded store and the client derive from this class. Its defaults describe a store of an unknown kind. A derived class must keep no mutable
/// state, because the context behind a decorator or a prefix is a copy of it.
/// </remarks>
/// <param name="origin">See <see cref="Origin"/>.</param>
internal class StoreContext(IKeyValueStore origin)
{
    // Bounded, because a decorator might return itself.
    private const int DecoratorDepthMax = 100;

    private IKeyValueStore _probedStore = origin;
    private StoreContext? _behindDecorator;

    /// <summary>The member, client or unknown store behind all decorators and prefixes. It is an identity, and must get no requests.</summary>
    public IKeyValueStore Origin { get; } = origin;

    /// <summary>Whether requests pass through the application's code. The fast paths and all sharing between callers are then off.</summary>
    public bool IsDecorated { get; private set; }

    /// <summary>What <c>WithPrefix</c> adds to the caller's keys on their way to <see cref="Origin"/>. A fast path must add it too.</summary>
    public KeyPrefix KeyPrefix { get; private set; } = KeyPrefix.None;

    /// <summary>An object that is the same for all callers that may share a request, a watch or a lease.</summary>
    /// <remarks>
    /// A decorator can route or authorize a request by an <see cref="AsyncLocal{T}"/>. Behind one, only callers with the same execution context are
    /// known to reach the same data. Otherwise the scope is this context.
    /// </remarks>
    public object SharingScope => IsDecorated ? ExecutionContext.Capture() ?? new object() : this;

    /// <summary>The queues that admit a call before its first step.</summary>
    /// <remarks>Null behind a decorator, which may hang or route to another store. Its calls would then fill the window of all writers.</remarks>
    public WriteQueues? WriteQueues => IsDecorated ? null : OriginWriteQueues;

    /// <summary>Null for a client, and behind a decorator, which the shortcuts would bypass.</summary>
    public IMemberShortcuts? Shortcuts => IsDecorated ? null : this as IMemberShortcuts;

    /// <summary>Whether a member in this process serves the requests.</summary>
    public bool IsEmbedded => Diagnostics is not null;

    /// <summary>Whether the network client serves the requests.</summary>
    public virtual bool IsClient => false;

    /// <summary>Whether a client's server offers only etcd's API. This is known after the first write.</summary>
    public virtual bool IsPlainEtcd => false;

    /// <summary>False if the member or client is known not to be closed.</summary>
    public virtual bool MayBeClosed => true;

    /// <summary>Whether a serializable read is known to lag by less than about a request timeout.</summary>
    /// <remarks>
    /// Never for a client. It spreads its reads over all members, of which one may be cut off, and it batches only linearizable reads.
    /// </remarks>
    public virtual bool HasRecentCopy => false;

    /// <summary>The clock for holds, timers and retries. It continues while the machine is suspended, and a simulation replaces it.</summary>
    public virtual TimeProvider Clock => ContinuousClock.Instance;

    /// <summary>The application's clock by which the store expires leases, if one was configured.</summary>
    public virtual TimeProvider? CustomLeaseClock => null;

    public virtual ILogger Logger => NullLogger.Instance;

    /// <summary>Null until an embedded store has opened.</summary>
    public virtual LockMetrics? LockMetrics => LockMetrics.OfClients;

    /// <summary>The status of the embedded member, or null if there is none.</summary>
    public virtual KeyValueStoreStatus? MemberStatus => null;

    /// <summary>Where features report to the embedded member's diagnostics, or null if there is no such member.</summary>
    public virtual StoreDiagnostics? Diagnostics => null;

    /// <summary>The embedded member's memory for responses, or null if there is no such member.</summary>
    public virtual long? ResponseBytesMax => null;

    public TimeSpan RequestTimeout => LeaderLossMonitor.RequestTimeout;

    /// <summary>The store's record of a restore, without a request. It is current once the caller has written to the store.</summary>
    public virtual RestoreRecord LastKnownRestore => default;

    protected virtual WriteQueues? OriginWriteQueues => null;

    /// <summary>A store of an unknown kind gets a new monitor each time, which assumes the default timeout.</summary>
    protected virtual LeaderLossMonitor LeaderLossMonitor => new(
        new CallTimeout(TimeProvider.System, new KeyValueStoreOptions().RequestTimeout), (key, options) => _probedStore.RangeAsync(key, options));

    public static StoreContext Of(IKeyValueStore store)
    {
        if (store is IStoreContextSource own)
            return own.Context;
        IKeyValueStore inner = UnwrapDecorators(store);
        return inner is IStoreContextSource { Context: var context }
            ? context._behindDecorator ??= context.CopyForDecorator()
            : new StoreContext(inner) { IsDecorated = true, _probedStore = store };
    }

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

    /// <summary>Makes the calling <c>async</c> method work for its whole sharing scope, and no longer for the caller that started it.</summary>
    public static void EnterSharingScope(IKeyValueStore store)
    {
        if (!Of(store).IsDecorated)
            AmbientContext.Clear();
    }

    /// <inheritdoc cref="LeaderLossMonitor.GuardAsync{T}(Func{CancellationToken, Task{T}}, KeyRange, CancellationToken)"/>
    public Task<T> RequireLeaderAsync<T>(Func<CancellationToken, Task<T>> wait, KeyRange keys, CancellationToken cancellationToken) =>
        LeaderLossMonitor.GuardAsync(wait, KeyPrefix.AddTo(keys), cancellationToken);

    /// <summary>Generates a random number for use as a unique ID.</summary>
    public virtual long NextRandom() => Scheduler.FromTimeProvider(Clock).NextRandom();

    /// <summary>Reads the store's record of a restore.</summary>
    public virtual ValueTask<RestoreRecord> ReadRestoreAsync(CancellationToken cancellationToken) => default;

    /// <summary>Reads what identifies the store's history. All stores of an unknown kind have the same ID.</summary>
    public virtual ValueTask<HistoryId> ReadHistoryIdAsync(CancellationToken cancellationToken) => default;

    public StoreContext WithPrefix(KeyPrefix prefix)
    {
        StoreContext copy = (StoreContext)MemberwiseClone();
        copy.KeyPrefix = new KeyPrefix(KeyPrefix.Text + prefix.Text);
        copy._behindDecorator = null;
        return copy;
    }

    private StoreContext CopyForDecorator()
    {
        StoreContext copy = (StoreContext)MemberwiseClone();
        copy.IsDecorated = true;
        return copy;
    }
}
