using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage;

namespace RaftKv.Node.Driver;

/// <summary>
/// Compares the members' states continuously, slice by slice, so that one that differs is found (docs/internals/repair.md, "States that differ").
/// </summary>
internal sealed class Attestation
{
    private readonly DriverContext _context;
    private readonly AttestationRounds _rounds;
    private readonly OwnSlices _own;
    private int _rebuilds;

    public Attestation(DriverContext context, Configuration start)
    {
        _context = context;
        _rounds = new AttestationRounds(context.Options, context.Transport, context.Observer);
        _own = new OwnSlices(context.Options, context.Transport);
        _rebuilds = context.Options.Rebuilds;
        Follow(start);
    }

    /// <summary>The slice in which the own state is not what the majority's is; null while there is none.</summary>
    public AttestedInput? Diverged => _own.Diverged;

    /// <summary>Damage that the state machine has reported, and that is to be repaired by a rebuild; null while there is none.</summary>
    public StorageCorruptException? Damage { get; set; }

    /// <summary>Whether the state has diverged or is damaged, so that nothing may be served from it.</summary>
    public bool IsDistrusted => Diverged is not null || Damage is not null;

    /// <summary>Whether this member leads and knows that states differ, but not who is right.</summary>
    public bool IsDisputed => _rounds.IsDisputed;

    /// <summary>How often the state was rebuilt since the whole of it was last found sound.</summary>
    public int Rebuilds => _rebuilds;

    public void Follow(Configuration configuration) => _rounds.Follow(configuration);

    public void Tick(LogFormat active)
    {
        DriverState state = _context.State;
        _rounds.Tick(state.Tick, _context.Core, state.Applied, active);
        _own.Tick(_context.Core.Leader, state.Tick);
    }

    /// <summary>The own machine has worked out a digest.</summary>
    public void Take(AttestedInput own)
    {
        if (own.Damage is { } damage)
            _context.Observer.StateDamaged(own.Position, damage);
        _own.Take(own, _context.State.Leader, _context.State.Tick);
        Judge(own.Position, _rounds.TakeOwn(own));
    }

    /// <summary>Another member tells something.</summary>
    public void Heard(NodeId from, AttestationNotice notice)
    {
        ReadOnlyMemory<byte> majority = notice is SliceNotice slice ? _rounds.Take(from, slice) : notice.Digest;
        Judge(notice.Position, majority);
    }

    /// <summary>Another member's state took the place of this one's.</summary>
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

    /// <summary>A slice in words: where it begins, in hexadecimal digits.</summary>
    public static string Describe(AttestedInput slice)
    {
        const int bytesMax = 32;
        ReadOnlySpan<byte> from = slice.From.Span;
        string begin = from.IsEmpty ? "at the beginning" : $"at {Convert.ToHexStringLower(from[..Math.Min(bytesMax, from.Length)])}";
        return slice.Damage is { } damage ? $"{begin} ({damage})" : begin;
    }
}
