using RaftKv.Objects;

namespace RaftKv.Hosting.Health;

/// <summary>A replicated object as the check of readiness sees it.</summary>
/// <param name="storeKey">The key of its store.</param>
internal abstract class ObjectHealth(string? storeKey)
{
    public string? StoreKey => storeKey;

    public abstract string? Warning { get; }

    /// <summary>Returns if the replica runs, and has once had all that the cluster had.</summary>
    /// <exception cref="RaftKvException">It does not, or has not.</exception>
    public abstract ValueTask RequireAsync(CancellationToken cancellationToken);
}

/// <inheritdoc/>
internal sealed class ObjectHealth<TState>(string? storeKey, ReplicatedObject<TState> replica) : ObjectHealth(storeKey)
    where TState : class, new()
{
    private volatile bool _hasCaughtUp;

    public override string? Warning => replica.Warning;

    public override async ValueTask RequireAsync(CancellationToken cancellationToken)
    {
        // A replica that is busy applying is as ready as the others, so it is not asked again.
        if (!_hasCaughtUp || replica.Fault is not null)
            _hasCaughtUp = await replica.QueryAsync(static _ => true, serializable: false, cancellationToken).ConfigureAwait(false);
    }
}
