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
/// A client that holds a lease and keeps it alive for a while, through one member after the other. For as long as it may take the lease for alive,
/// counted from before it asked, no member may have ended it.
/// </summary>
/// <param name="workload">Where it lives.</param>
/// <param name="id">The lease's id, used once.</param>
/// <param name="millis">Its time to live.</param>
internal sealed class LeaseHolder(KeyValueWorkload workload, long id, long millis)
{
    private const long LookMicros = 20_000;
    private const long LateMicros = 300_000;
    private const long Never = -1L << 60;
    private const byte LeaseKind = 1;

    private readonly byte[] _blob = Blob(id);

    // Where in the log a member was that had the lease: whoever is as far must have it too.
    private LogIndex? _seenAt;

    // When it was last kept alive, as of the question, and the fastest clock since: a holder must know by how much clocks may differ.
    private long _keptAt = Never;
    private long _promisedMicros;
    private double _share = 1;

    // A leader whose state is wrong ends leases by it, until it is found out.
    private bool _isMisjudged;

    /// <summary>Until when its holder may take it for alive.</summary>
    public long LivesUntil => _keptAt + (long)(_promisedMicros * _share);

    /// <summary>Whether a member holds any lease yet; in the end all end.</summary>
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
        // Nearly too late or a little later: what ends it may be under way.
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
        // What is promised counts from the question on, and so do the clocks.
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
        _promisedMicros = (long)(await answer.ConfigureAwait(false)).TimeToLive.TotalMicroseconds;
        (_keptAt, _share) = (asked, Math.Min(_share, workload.FastestClock));
        return true;
    }

    /// <summary>Lets time pass, and sees that no member ends the lease in its time.</summary>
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
                    throw new SimulationException($"Member {node.Id} ended lease {id} while its holder could take it for alive.");
            }
            catch (StorageFailedException) when (node.Disk.IsOff)
            {
                // The member has lost power, and is checked again after its restart.
            }
        }
    }

    // As docs/format.md has it.
    private static byte[] Blob(long id)
    {
        byte[] name = new byte[9];
        name[0] = LeaseKind;
        BinaryPrimitives.WriteInt64BigEndian(name.AsSpan(1), id);
        return name;
    }
}
