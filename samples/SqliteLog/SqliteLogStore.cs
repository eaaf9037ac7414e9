using Microsoft.Data.Sqlite;
using RaftKv.Storage.Wal;

namespace RaftKv.Samples.SqliteLog;

/// <summary>A member's log in a SQLite database. The changes between two flushes are one transaction.</summary>
public sealed class SqliteLogStore : IErasableLogStore
{
    /// <summary>The database's name in its directory.</summary>
    public const string FileName = "log.db";

    private const int SqliteCorrupt = 11;

    // FULL makes every commit wait for the disk. With NORMAL, a power failure can lose acknowledged writes. macOS also needs fullfsync. The exclusive
    // lock keeps a second process out.
    private const string Setup = """
        PRAGMA locking_mode = EXCLUSIVE;
        PRAGMA journal_mode = WAL;
        PRAGMA synchronous = FULL;
        PRAGMA fullfsync = ON;
        CREATE TABLE IF NOT EXISTS entries (grp INTEGER NOT NULL, idx INTEGER NOT NULL, entry BLOB NOT NULL, PRIMARY KEY (grp, idx));
        CREATE TABLE IF NOT EXISTS hard_states (grp INTEGER PRIMARY KEY, state BLOB NOT NULL);
        """;

    private readonly SqliteConnection _connection;
    private readonly Dictionary<string, SqliteCommand> _commands = [];
    private bool _isInTransaction;

    /// <summary>Opens the database in a directory, or creates it there.</summary>
    public SqliteLogStore(string directory)
        : this(directory, "")
    {
    }

    /// <summary>Opens or creates the database, with additional pragmas.</summary>
    public SqliteLogStore(string directory, string pragmas)
    {
        SqliteConnectionStringBuilder settings = new() { DataSource = Path.Combine(directory, FileName), Pooling = false, DefaultTimeout = 1 };
        _connection = new SqliteConnection(settings.ConnectionString);
        try
        {
            _connection.Open();
            Command(Setup + pragmas).ExecuteNonQuery();
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public void Append(long group, long index, ReadOnlySpan<byte> entry) =>
        Change("INSERT INTO entries VALUES ($0, $1, $2)", group, index, entry.ToArray());

    public IEnumerable<byte[]> Read(long group, long first, long last) =>
        Select("SELECT entry FROM entries WHERE grp = $0 AND idx BETWEEN $1 AND $2 ORDER BY idx", group, first, last);

    public void Truncate(long group, long first) => Change("DELETE FROM entries WHERE grp = $0 AND idx >= $1", group, first);

    public void Release(long group, long last) => Change("DELETE FROM entries WHERE grp = $0 AND idx <= $1", group, last);

    public void WriteHardState(long group, ReadOnlySpan<byte> state) => Change("REPLACE INTO hard_states VALUES ($0, $1)", group, state.ToArray());

    public byte[]? ReadHardState(long group) => Select("SELECT state FROM hard_states WHERE grp = $0", group).FirstOrDefault();

    public void Flush()
    {
        if (_isInTransaction)
            Command("COMMIT").ExecuteNonQuery();
        _isInTransaction = false;
    }

    // VACUUM rewrites the database without its free space, and the checkpoint empties SQLite's own log.
    public void EraseRemoved() => Command("VACUUM; PRAGMA wal_checkpoint(TRUNCATE);").ExecuteNonQuery();

    // Closing rolls an open transaction back.
    public void Dispose()
    {
        foreach (SqliteCommand command in _commands.Values)
            command.Dispose();
        _connection.Dispose();
    }

    // Report corruption as InvalidDataException, because the node can repair it from the other members.
    private static T Reading<T>(Func<T> read)
    {
        try
        {
            return read();
        }
        catch (SqliteException e) when (e.SqliteErrorCode == SqliteCorrupt)
        {
            throw new InvalidDataException(e.Message, e);
        }
    }

    private void Change(string sql, params object[] values)
    {
        if (!_isInTransaction)
            Command("BEGIN IMMEDIATE").ExecuteNonQuery();
        _isInTransaction = true;
        Command(sql, values).ExecuteNonQuery();
    }

    private IEnumerable<byte[]> Select(string sql, params object[] values)
    {
        using SqliteDataReader rows = Reading(Command(sql, values).ExecuteReader);
        while (Reading(rows.Read))
            yield return rows.GetFieldValue<byte[]>(0);
    }

    // Commands are cached, so that each statement is compiled once.
    private SqliteCommand Command(string sql, params object[] values)
    {
        if (!_commands.TryGetValue(sql, out SqliteCommand? command))
            _commands[sql] = command = new SqliteCommand(sql, _connection);
        command.Parameters.Clear();
        for (int i = 0; i < values.Length; i++)
            command.Parameters.AddWithValue($"${i}", values[i]);
        return command;
    }
}
