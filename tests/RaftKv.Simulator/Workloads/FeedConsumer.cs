using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Testing.World;

namespace RaftKv.Simulator.Workloads;

/// <summary>Reads a feed like a browser: it disconnects after any event, and resumes on any replica with nothing but its last cursor.</summary>
internal sealed class FeedConsumer(SimulatedApplication app, KeyRange keys, bool mayLoseValues, SplittableRandom random)
{
    private int _session;
    private bool _isStopped;

    // The identity of the cluster when the last cursor was issued, and a revision that is enough to resume it.
    private long _cursorIdentity;
    private long _neededRevision;

    public FeedOptions Options { get; } =
        new() { ChangesOnly = random.Chance(0.3), ProgressInterval = TimeSpan.FromMilliseconds(200 + random.Next(800)) };

    /// <summary>Delays the consumer after each event between a reset and its first progress event. Such a consumer rarely disconnects.</summary>
    public Func<Task>? AfterExistingKey { get; init; }

    public List<FeedEvent> Events { get; } = [];

    public string? Cursor => Events.LastOrDefault()?.Cursor;

    /// <summary>The revision of the last progress event.</summary>
    public long Progress { get; private set; }

    public async Task RunAsync(Replica replica)
    {
        while (!_isStopped)
        {
            Replica chosen = replica = app.Pick(replica, random);
            int eventsMax = AfterExistingKey is null && random.Chance(0.8) ? 4 : 40;
            await app.TryAsync(chosen, () => ReadAsync(chosen, eventCount: 1 + random.Next(eventsMax)));
            // The feed of a process that has ended may still deliver what it had read.
            _session++;
            await app.Workload.PauseAsync(1 + random.Next(random.Chance(0.9) ? 50_000 : 2 * FeatureWorkload.Second));
        }
    }

    public void Stop() => _isStopped = true;

    private static long IdentityOf(Replica replica) => replica.Store.Status.NodeStatus!.Raft.Configuration.Identity;

    private async Task ReadAsync(Replica replica, long eventCount)
    {
        (int session, long identity) = (_session, IdentityOf(replica));
        bool isInSnapshot = Events.FindLast(static seen => seen.Kind is FeedEventKind.Reset or FeedEventKind.Progress)?.Kind == FeedEventKind.Reset;
        await foreach (FeedEvent next in replica.Store.ReadFeedAsync(keys, Cursor, Options))
        {
            if (session != _session || _isStopped)
                return;
            if (next.Kind == FeedEventKind.Reset && Cursor is not null)
                RequireReasonForReset(replica);
            isInSnapshot = next.Kind == FeedEventKind.Reset || (isInSnapshot && next.Kind != FeedEventKind.Progress);
            if (next.Kind is FeedEventKind.Reset or FeedEventKind.Progress)
                _neededRevision = next.Revision;
            else if (!isInSnapshot)
                _neededRevision = next.Revision - 1;
            Progress = next.Kind == FeedEventKind.Progress ? next.Revision : Progress;
            _cursorIdentity = identity;
            Events.Add(next);
            app.MarkExercised(ExercisedFeature.Feeds);
            if (--eventCount == 0)
                return;
            if (isInSnapshot && next.Kind != FeedEventKind.Reset && AfterExistingKey is not null)
                await AfterExistingKey();
        }
        app.Fail("A feed has ended without an exception.");
    }

    // Otherwise a feed that always starts over would pass.
    private void RequireReasonForReset(Replica replica) => app.Require(
        mayLoseValues || _cursorIdentity == 0 || _cursorIdentity != IdentityOf(replica) || replica.Store.Reader.CompactedRevision > _neededRevision,
        $"A feed was reset on member {replica.Node.Id}, although revision {_neededRevision} is not compacted.");
}
