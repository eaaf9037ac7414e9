using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage;

namespace RaftKv.Node.Driver;

/// <summary>
/// Continuously compares the members' states, one slice at a time, to detect divergence (docs/internals/repair.md, "States that differ").
/// </summary>
internal sealed class Attestation
{
    private readonly DriverContext _context;
    private readonly AttestationRounds _rounds;
    private readonly LocalDigests _localDigests;
    private int _rebuilds;

    public Attestation(DriverContext context, Configuration start)
    {
        _context = context;
        _rounds = new AttestationRounds(context.Options, context.Transport, context.Observer);
        _localDigests = new LocalDigests(context.Options, context.Transport);
        _rebuilds = context.Options.Rebuilds;
        SetConfiguration(start);
    }

    /// <summary>The slice in which the local state differs from the majority's, or null.</summary>
    public AttestedInput? Diverged => _localDigests.Diverged;

    /// <summary>Damage that the state machine has reported, and that is to be repaired by a rebuild; null while there is none.</summary>
    public StorageCorruptException? Damage { get; set; }

    /// <summary>Whether the state has diverged or is damaged, so that no request may be served from it.</summary>
    public bool IsDistrusted => Diverged is not null || Damage is not null;

    /// <summary>Whether this member is the leader and has found that the states differ, with no majority for any of them.</summary>
    public bool IsDisputed => _rounds.IsDisputed;

    /// <summary>The number of rebuilds since the whole state last matched the majority's.</summary>
    public int Rebuilds => _rebuilds;

    public void SetConfiguration(Configuration configuration) => _rounds.SetConfiguration(configuration);

    public void Tick(LogFormat active)
    {
        DriverState state = _context.State;
        _rounds.Tick(state.Tick, _context.Core, state.Applied, active);
        _localDigests.Tick(_context.Core.Leader, state.Tick);
    }

    /// <summary>Handles a digest that the local state machine has computed.</summary>
    public void OnLocalDigest(AttestedInput local)
    {
        if (local.Damage is { } damage)
            _context.Observer.StateDamaged(local.Position, damage);
        _localDigests.Add(local, _context.State.Leader, _context.State.Tick);
        CompareWithMajority(local.Position, _rounds.RecordLocalDigest(local));
    }

    /// <summary>Handles a digest or a verdict from another member.</summary>
    public void OnNotice(NodeId from, AttestationNotice notice)
    {
        ReadOnlyMemory<byte> majority = notice is SliceNotice slice ? _rounds.RecordDigest(from, slice) : notice.Digest;
        CompareWithMajority(notice.Position, majority);
    }

    /// <summary>Called after a snapshot has replaced the local state.</summary>
    public void OnStateReplaced()
    {
        _localDigests.Reset();
        Damage = null;
    }

    private void CompareWithMajority(LogPosition position, ReadOnlyMemory<byte> majority)
    {
        if (majority.IsEmpty)
            return;
        bool wasConsistent = Diverged is null;
        if (_localDigests.CompareWithMajority(position, majority.Span))
            _context.Observer.StateConfirmed(position);
        else if (wasConsistent && Diverged is { } slice)
            _context.Observer.StateDiverged(slice.Position, Describe(slice));
        if (_rebuilds == 0 || !_localDigests.IsFullyVerified)
            return;
        _rebuilds = 0;
        _context.Log.Trust();
    }

    /// <summary>Describes a slice by its start, in hexadecimal.</summary>
    public static string Describe(AttestedInput slice)
    {
        const int bytesMax = 32;
        ReadOnlySpan<byte> from = slice.From.Span;
        string begin = from.IsEmpty ? "at the beginning" : $"at {Convert.ToHexStringLower(from[..Math.Min(bytesMax, from.Length)])}";
        return slice.Damage is { } damage ? $"{begin} ({damage})" : begin;
    }
}
