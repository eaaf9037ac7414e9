using Microsoft.Data.Sqlite;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.SqliteLog.Tests.Support;

/// <summary>Stores one row for each command, through the default connection pool. Its snapshot is the database file.</summary>
internal sealed class SqliteMachine : ISnapshotMachine
{
    private readonly string _path;

    public SqliteMachine(string folder)
    {
        _path = Path.Combine(folder, "rows.db");
        Run("CREATE TABLE IF NOT EXISTS commands (term INTEGER, entry INTEGER)");
    }

    /// <summary>Whether an installation closes the pooled connections, which otherwise keep the replaced file open.</summary>
    public bool ClearsPool { get; init; }

    public long Rows => Run("SELECT count(*) FROM commands");

    public LogPosition Applied => new(new Term(Run("SELECT max(term) FROM commands")), new LogIndex(Run("SELECT max(entry) FROM commands")));

    public LogPosition Durable => Applied;

    public bool CheckpointDue => false;

    public LogPosition Insert(IEnumerable<LogPosition> positions)
    {
        Run("INSERT INTO commands VALUES " + string.Join(", ", positions.Select(static at => $"({at.Term.Value}, {at.Index.Value})")));
        return Applied;
    }

    public void Apply(ReadOnlySpan<Command> commands, ICommandResults results) =>
        Insert(commands.ToArray().Select(static command => command.Position));

    public void Checkpoint()
    {
        // Each batch is a durable transaction.
    }

    public IMachineSnapshot OpenSnapshot() => new Snapshot(Applied, File.ReadAllBytes(_path));

    public IMachineReceiver BeginReceive() => new Receiver(this);

    public void ClearPool()
    {
        using SqliteConnection connection = new($"Data Source={_path}");
        SqliteConnection.ClearPool(connection);
    }

    private long Run(string sql)
    {
        using SqliteConnection connection = new($"Data Source={_path}");
        connection.Open();
        using SqliteCommand command = connection.CreateCommand();
        command.CommandText = sql;
        return command.ExecuteScalar() as long? ?? 0;
    }

    private sealed class Snapshot(LogPosition position, byte[] file) : IMachineSnapshot
    {
        public LogPosition Position => position;

        public long? Length => file.Length;

        public int Read(long offset, Span<byte> destination)
        {
            int count = (int)Math.Min(destination.Length, file.Length - offset);
            file.AsSpan((int)offset, count).CopyTo(destination);
            return count;
        }

        public void Dispose()
        {
        }
    }

    private sealed class Receiver(SqliteMachine machine) : IMachineReceiver
    {
        private readonly MemoryStream _received = new();

        public void Begin(long? length) => _received.SetLength(0);

        public void Write(long offset, ReadOnlySpan<byte> bytes) => _received.Write(bytes);

        public void Verify() => File.WriteAllBytes(machine._path + ".new", _received.ToArray());

        public void Install()
        {
            if (machine.ClearsPool)
                machine.ClearPool();
            File.Move(machine._path + ".new", machine._path, overwrite: true);
        }

        public void Dispose() => _received.Dispose();
    }
}
