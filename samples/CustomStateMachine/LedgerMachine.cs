using RaftKv.Node;

namespace RaftKv.Samples.CustomStateMachine;

/// <summary>
/// A bank ledger as a replicated state machine. It keeps the balances in memory, and changes them with <see cref="Transfer"/> commands. The base
/// class writes the checkpoints, and sends them to members that have fallen far behind.
/// </summary>
/// <remarks>
/// The state depends only on the commands and their order, never on clocks, randomness or the host. So all members hold the same balances.
/// </remarks>
internal class LedgerMachine : InMemoryStateMachine, IAttestedMachine
{
    public const int Accounts = 8;
    public const long OpeningBalance = 100;

    private static readonly byte[] Done = [1];
    private static readonly byte[] Refused = [0];

    private readonly long[] _balances = [.. Enumerable.Repeat(OpeningBalance, Accounts)];
    private long _day;

    /// <summary>The number of business days that have ended.</summary>
    public long Day => Read(() => _day);

    /// <summary>Returns a consistent copy of all balances.</summary>
    public long[] Audit() => Read(_balances.ToArray);

    // Optional: lets the members compare their ledgers, and rebuild one that has diverged.
    public IMachineSlice OpenSlice(ReadOnlyMemory<byte> from, int format)
    {
        using MemoryStream state = new();
        Save(state);
        return new WholeSlice(state.ToArray());
    }

    protected override ReadOnlyMemory<byte> Apply(ReadOnlySpan<byte> command)
    {
        if (DayEnd.Decode(command) is { } dayEnd)
            return EndDay(dayEnd) ? Done : Refused;
        return Transfer.Decode(command) is { } transfer && Move(transfer) ? Done : Refused;
    }

    protected override void Save(Stream destination)
    {
        using BinaryWriter writer = new(destination);
        foreach (long balance in _balances)
            writer.Write(balance);
        writer.Write(_day);
    }

    protected override void Load(Stream source)
    {
        using BinaryReader reader = new(source);
        for (int i = 0; i < Accounts; i++)
            _balances[i] = reader.ReadInt64();
        _day = reader.ReadInt64();
    }

    private bool EndDay(DayEnd dayEnd)
    {
        // The fence. The command of a deposed leader's job is forwarded to the new leader, so its position has a later term.
        if (dayEnd.Term != Applied.Term)
            return false;
        _day++;
        return true;
    }

    private bool Move(Transfer transfer)
    {
        if (transfer.From is < 0 or >= Accounts || transfer.To is < 0 or >= Accounts || transfer.Amount < 1
            || _balances[transfer.From] < transfer.Amount)
        {
            return false;
        }
        _balances[transfer.From] -= transfer.Amount;
        _balances[transfer.To] += transfer.Amount;
        return true;
    }
}
