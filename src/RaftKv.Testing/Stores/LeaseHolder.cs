using System.Buffers.Binary;
using RaftKv.Leases;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>
/// A client that holds a lease and renews it for a while, through one member after another. No member may expire the lease before its time to live
/// has passed, measured from the start of the last successful request.
/// </summary>
/// <param name="workload">The workload that runs the client.</param>
/// <param name="id">The lease's ID, which is never reused.</param>
/// <param name="millis">The lease's time to live.</param>
internal sealed class LeaseHolder(KeyValueWorkload workload, long id, long millis)
{
    private const long LookMicros = 20_000;
    private const long LateMicros = 300_000;
    private const long Never = -1L << 60;
    private const byte LeaseKind = 1;

    private readonly byte[] _blob = Blob(id);

    // An applied index at which a member had the lease. Every member at or past that index must have it too.
    private LogIndex? _seenAt;

    // The start of the last successful grant or renewal. _share scales the lifetime by the fastest clock, as a real holder must allow for drift.
    private long _keptAt = Never;
    private long _promisedMicros;
    private double _share = 1;

    // Suspends the checks, because a diverged leader may expire leases wrongly.
    private bool _isMisjudged;

    /// <summary>The time until which the holder may assume that the lease is alive.</summary>
    public long LivesUntil => _keptAt + (long)(_promisedMicros * _share);

    /// <summary>Whether a store still has any lease. At the end of a run, all must have expired.</summary>
    public static bool HasAny(MvccStore store)
    {
        using MvccReadTransaction view = store.BeginRead();
        return view.ListBlobs([LeaseKind], [], 1).Count > 0;
    }

    public async Task HoldAsync(SimulatedNode node, SplittableRandom random)
    {
        bool lives = await GrantAsync(node).ConfigureAwait(false);
        for (int renewals = random.Next(6); lives && renewals > 0; renewals--)
        {
            await WatchAsync(workload.Now + random.Next(millis * 900)).ConfigureAwait(false);
            node = workload.After(node);
            await KeepAliveAsync(node).ConfigureAwait(false);
        }
        // Renew at the deadline or slightly after it, to race with the expiry.
        await WatchAsync(LivesUntil + random.Next(LateMicros)).ConfigureAwait(false);
        await KeepAliveAsync(workload.After(node)).ConfigureAwait(false);
        await WatchAsync(LivesUntil).ConfigureAwait(false);
    }

    public Task<bool> GrantAsync(SimulatedNode node) =>
        AskAsync(node, leases => leases.GrantAsync(TimeSpan.FromMilliseconds(millis), id));

    public async Task KeepAliveAsync(SimulatedNode node)
    {
        if (node.IsWorking && workload.Trust(node).IsGiven)
            await AskAsync(node, leases => leases.KeepAliveAsync(id)).ConfigureAwait(false);
    }

    private async Task<bool> AskAsync(SimulatedNode node, Func<ILeases, ValueTask<LeaseGrant>> ask)
    {
        long asked = workload.Now;
        StateTrust trust = workload.Trust(node);
        Task<LeaseGrant> answer = ask(workload.Store(node).Leases).AsTask();
        // The lifetime counts from the start of the request, so track the clocks while waiting.
        while (!answer.IsCompleted)
        {
            _share = Math.Min(_share, workload.FastestClock);
            await Task.WhenAny(answer, workload.PauseAsync(LookMicros)).ConfigureAwait(false);
        }
        if (!answer.IsCompletedSuccessfully)
        {
            Exception refused = answer.Exception!.GetBaseException();
            _isMisjudged |= !workload.AreAllSound;
            bool isDenied = refused is RaftKvException { Error: RaftKvError.LeaseNotFound } && workload.Now < LivesUntil && !_isMisjudged;
            bool mayRefuse = !trust.IsGiven || (refused is RaftKvException or ObjectDisposedException && !isDenied);
            return mayRefuse ? false : throw new SimulationException($"Lease {id} was refused: {refused}");
        }
        if (!trust.IsGiven)
            return false;
        workload.Cluster.Exercised?.Invoke(Feature.Leases);
        _promisedMicros = (long)(await answer.ConfigureAwait(false)).TimeToLive.TotalMicroseconds;
        (_keptAt, _share) = (asked, Math.Min(_share, workload.FastestClock));
        return true;
    }

    /// <summary>Waits, and checks that no member expires the lease early.</summary>
    public async Task WatchAsync(long until)
    {
        while (workload.Now < until)
        {
            _share = Math.Min(_share, workload.FastestClock);
            if (workload.Now < LivesUntil)
                Look();
            await workload.PauseAsync(Math.Min(LookMicros, until - workload.Now)).ConfigureAwait(false);
        }
    }

    private void Look()
    {
        _isMisjudged |= !workload.AreAllSound;
        if (_isMisjudged)
            return;
        foreach (SimulatedNode node in workload.SoundMembers())
        {
            KeyValueStateMachine machine = (KeyValueStateMachine)node.Machine!;
            LogIndex applied = machine.Applied.Index;
            try
            {
                using MvccReadTransaction view = machine.Store.BeginRead();
                if (view.GetBlob(_blob) is not null)
                    _seenAt ??= applied;
                else if (applied >= _seenAt)
                    throw new SimulationException($"Member {node.Id} expired lease {id} while its holder could still consider it valid.");
            }
            catch (StorageFailedException) when (node.Disk.IsOff)
            {
                // The member has lost power, and is checked again after its restart.
            }
        }
    }

    // The name of the lease's record, as specified in docs/format.md.
    private static byte[] Blob(long id)
    {
        byte[] name = new byte[9];
        name[0] = LeaseKind;
        BinaryPrimitives.WriteInt64BigEndian(name.AsSpan(1), id);
        return name;
    }
}
