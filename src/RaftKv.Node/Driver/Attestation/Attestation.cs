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
    private readonly LocalDigests _own;
    private int _rebuilds;

    public Attestation(DriverContext context, Configuration start)
    {
        _context = context;
        _rounds = new AttestationRounds(context.Options, context.Transport, context.Observer);
        _own = new LocalDigests(context.Options, context.Transport);
        _rebuilds = context.Options.Rebuilds;
        Follow(start);
    }

    /// <summary>The slice in which the local state differs from the majority's, or null.</summary>
    public AttestedInput? Diverged => _own.Diverged;

    /// <summary>Damage that the state machine has reported, and that is to be repaired by a rebuild; null while there is none.</summary>
    public StorageCorruptException? Damage { get; set; }

    /// <summary>Whether the state has diverged or is damaged, so that no request may be served from it.</summary>
    public bool IsDistrusted => Diverged is not null || Damage is not null;

    /// <summary>Whether this member is the leader and has found that the states differ, with no majority for any of them.</summary>
    public bool IsDisputed => _rounds.IsDisputed;

    /// <summary>The number of rebuilds since the whole state last matched the majority's.</summary>
    public int Rebuilds => _rebuilds;

    public void Follow(Configuration configuration) => _rounds.Follow(configuration);

    public void Tick(LogFormat active)
    {
        DriverState state = _context.State;
        _rounds.Tick(state.Tick, _context.Core, state.Applied, active);
        _own.Tick(_context.Core.Leader, state.Tick);
    }

    /// <summary>Handles a digest that the local state machine has computed.</summary>
    public void Take(AttestedInput own)
    {
        if (own.Damage is { } damage)
            _context.Observer.StateDamaged(own.Position, damage);
        _own.Take(own, _context.State.Leader, _context.State.Tick);
        Judge(own.Position, _rounds.TakeOwn(own));
    }

    /// <summary>Handles a digest or a verdict from another member.</summary>
    public void Heard(NodeId from, AttestationNotice notice)
    {
        ReadOnlyMemory<byte> majority = notice is SliceNotice slice ? _rounds.Take(from, slice) : notice.Digest;
        Judge(notice.Position, majority);
    }

    /// <summary>Called after a snapshot has replaced the local state.</summary>
    public void Replaced()
    {
        _own.Replaced();
        Damage = null;
    }

    private void Judge(LogPosition position, ReadOnlyMemory<byte> majority)
    {
        if (majority.IsEmpty)
            return;
        bool wasSound = Diverged is null;
        if (_own.Judge(position, majority.Span))
            _context.Observer.StateConfirmed(position);
        else if (wasSound && Diverged is { } slice)
            _context.Observer.StateDiverged(slice.Position, Describe(slice));
        if (_rebuilds == 0 || !_own.IsWholeSound)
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
