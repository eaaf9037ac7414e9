namespace RaftKv.Node.Limits;

/// <summary>Follows the queue that a member has measured on its links. Unlike a latency, it cannot be a slow disk. Not thread-safe.</summary>
internal struct CongestionTracker
{
    // A lost packet holds up a connection only briefly.
    private static readonly TimeSpan LastingTimeMin = TimeSpan.FromSeconds(1);

    // The queue of a narrow link is short now and then. Its throughput must not pass for a high base latency meanwhile.
    private static readonly TimeSpan NarrowTime = TimeSpan.FromSeconds(5);

    private TimeSpan? _congestedSince;
    private TimeSpan _narrowUntil;

    /// <summary>Whether the link has a long queue now.</summary>
    public readonly bool IsCongested => _congestedSince is not null;

    /// <summary>Whether the link has recently had a lasting queue.</summary>
    public bool IsNarrow { readonly get; private set; }

    public void Observe(in ObservedLoad load)
    {
        _congestedSince = load.IsLinkCongested || load.HasTimedOutWrites ? _congestedSince ?? load.Now : null;
        if (load.HasTimedOutWrites || (IsCongested && (load.Now < _narrowUntil || load.Now - _congestedSince >= LastingTimeMin)))
            _narrowUntil = load.Now + NarrowTime;
        IsNarrow = load.Now < _narrowUntil;
    }
}
