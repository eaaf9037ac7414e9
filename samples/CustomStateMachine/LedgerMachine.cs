using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Disk;

namespace RaftKv.Samples.CustomStateMachine;

/// <summary>
/// A bank ledger as a replicated state machine. It keeps the balances in memory, and changes them with <see cref="Transfer"/> commands. A member
/// starts from a checkpoint file, so old log entries can be discarded.
/// </summary>
/// <remarks>
/// The state depends only on the commands and their order, never on clocks, randomness or the host. So all members hold the same balances. Readers
/// take a lock, because the node applies commands on its own thread.
/// </remarks>
internal sealed class LedgerMachine : ISnapshotMachine, IAttestedMachine
{
    public const int Accounts = 8;
    public const long OpeningBalance = 100;

    private static readonly byte[] Done = [1];
    private static readonly byte[] Refused = [0];

    private readonly Lock _lock = new();
    private readonly long[] _balances = new long[Accounts];
    private readonly LedgerFile _file;
    private readonly int _transfersPerCheckpoint;
    private int _sinceCheckpoint;

    /// <summary>Opens the ledger in a member's directory, from its last checkpoint if there is one.</summary>
    /// <param name="directory">The directory.</param>
    /// <param name="transfersPerCheckpoint">How many transfers are applied between two checkpoints.</param>
    /// <param name="forgetsFlush">Plants a bug for the simulator to find: see <see cref="LedgerFile"/>.</param>
    public LedgerMachine(IStorageDirectory directory, int transfersPerCheckpoint = 1000, bool forgetsFlush = false)
    {
        _transfersPerCheckpoint = transfersPerCheckpoint;
        _file = new LedgerFile(directory, forgetsFlush);
        Array.Fill(_balances, OpeningBalance);
        if (_file.Load(Accounts) is { } checkpoint)
            Take(checkpoint);
    }

    public LogPosition Applied { get; private set; }

    public LogPosition Durable { get; private set; }

    public bool CheckpointDue => _sinceCheckpoint >= _transfersPerCheckpoint;

    // Commands are decoded during Apply and not kept, so the node may reuse their memory.
    public bool KeepsCommands => false;

    public void Apply(ReadOnlySpan<Command> commands, ICommandResults results)
    {
        lock (_lock)
        {
            for (int i = 0; i < commands.Length; i++)
            {
                results.Begin(i);
                results.Set(i, Transfer.Decode(commands[i].Payload.Span) is { } transfer && Move(transfer) ? Done : Refused);
            }
            Applied = commands[^1].Position;
            _sinceCheckpoint += commands.Length;
        }
    }

    public void Checkpoint()
    {
        _file.Save(State());
        Durable = Applied;
        _sinceCheckpoint = 0;
    }

    // Lets the members compare their ledgers to detect divergence. The slice includes the position, because equal positions imply equal balances.
    public IMachineSlice OpenSlice(ReadOnlyMemory<byte> from, int format) => new WholeSlice(State().Encode());

    // Lets a member that has diverged or fallen far behind be rebuilt from another member's ledger.
    public IMachineSnapshot OpenSnapshot() => new LedgerSnapshot(State());

    public IMachineReceiver BeginReceive() => new LedgerReceiver(state =>
    {
        _file.Save(state);
        Take(state);
    });

    /// <summary>Returns a consistent copy of all balances.</summary>
    public long[] Audit()
    {
        lock (_lock)
            return [.. _balances];
    }

    private LedgerState State() => new(Applied, Audit());

    private void Take(LedgerState state)
    {
        lock (_lock)
        {
            state.Balances.CopyTo(_balances, 0);
            Applied = Durable = state.Position;
            _sinceCheckpoint = 0;
        }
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
