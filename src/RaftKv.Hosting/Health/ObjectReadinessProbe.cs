using RaftKv.Objects;

namespace RaftKv.Hosting.Health;

/// <summary>The readiness check's view of a replicated object.</summary>
/// <param name="storeKey">The service key of the object's store.</param>
internal abstract class ObjectReadinessProbe(string? storeKey)
{
    public string? StoreKey => storeKey;

    public abstract string? Warning { get; }

    /// <summary>Completes if the replica is running and has caught up with the cluster at least once.</summary>
    /// <exception cref="RaftKvException">The replica has a fault, or could not catch up.</exception>
    public abstract ValueTask EnsureReadyAsync(CancellationToken cancellationToken);
}

/// <inheritdoc/>
internal sealed class ObjectReadinessProbe<TState>(string? storeKey, ReplicatedObject<TState> replica) : ObjectReadinessProbe(storeKey)
    where TState : class, new()
{
    private volatile bool _hasCaughtUp;

    public override string? Warning => replica.Warning;

    public override async ValueTask EnsureReadyAsync(CancellationToken cancellationToken)
    {
        // After the first success, query again only if there is a fault. A replica that is merely busy applying commands is still ready.
        if (!_hasCaughtUp || replica.Fault is not null)
            _hasCaughtUp = await replica.QueryAsync(static _ => true, serializable: false, cancellationToken).ConfigureAwait(false);
    }
}
