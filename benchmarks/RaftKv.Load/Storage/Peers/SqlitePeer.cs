using System.Collections.Concurrent;

namespace RaftKv.Load.Storage.Peers;

/// <summary>SQLite with its log in WAL mode, every commit flushed, a table without row ids and the given cache per connection.</summary>
/// <remarks>Exclusive locking saves the file locks, but allows only one connection, and so only one thread at a time.</remarks>
internal sealed unsafe class SqlitePeer : IPeer
{
    private readonly string _path;
    private readonly long _cacheBytes;
    private readonly bool _isExclusive;
    private readonly SqliteConnection _writer;
    private readonly ConcurrentBag<SqliteConnection> _readers = [];

    public SqlitePeer(string directory, long cacheBytes, bool isExclusive)
    {
        _isExclusive = isExclusive;
        _cacheBytes = cacheBytes;
        _path = Path.Combine(directory, "entries.db");
        _writer = new SqliteConnection(_path, cacheBytes, isExclusive);
    }

    public void Load(ReadOnlySpan<int> numbers, Workload workload)
    {
        byte* key = stackalloc byte[Workload.KeyBytes];
        _writer.Execute("BEGIN");
        foreach (int number in numbers)
        {
            workload.Key(number, new Span<byte>(key, Workload.KeyBytes));
            fixed (byte* value = workload.Value(number))
            {
                Bind(_writer.Put, 1, key, Workload.KeyBytes);
                Bind(_writer.Put, 2, value, Workload.ValueBytes);
                Sqlite.Check(Sqlite.sqlite3_step(_writer.Put));
                Sqlite.Check(Sqlite.sqlite3_reset(_writer.Put));
            }
        }
        _writer.Execute("COMMIT");
    }

    public void Finish() => _writer.Execute("PRAGMA wal_checkpoint(TRUNCATE)");

    public long FileBytes() => new FileInfo(_path).Length;

    public long PointReads(ReadOnlySpan<int> numbers, Workload workload)
    {
        SqliteConnection connection = BeginRead();
        byte* key = stackalloc byte[Workload.KeyBytes];
        byte* copy = stackalloc byte[Workload.ValueBytes];
        long found = 0;
        foreach (int number in numbers)
        {
            workload.Key(number, new Span<byte>(key, Workload.KeyBytes));
            Bind(connection.Get, 1, key, Workload.KeyBytes);
            if (Sqlite.sqlite3_step(connection.Get) == Sqlite.HasRow)
            {
                int length = Sqlite.sqlite3_column_bytes(connection.Get, 0);
                Buffer.MemoryCopy(Sqlite.sqlite3_column_blob(connection.Get, 0), copy, Workload.ValueBytes, length);
                found++;
            }
            Sqlite.Check(Sqlite.sqlite3_reset(connection.Get));
        }
        EndRead(connection);
        return found;
    }

    public long Ranges(ReadOnlySpan<int> numbers, Workload workload)
    {
        SqliteConnection connection = BeginRead();
        byte* key = stackalloc byte[Workload.KeyBytes];
        long bytes = 0;
        foreach (int number in numbers)
        {
            workload.Key(number, new Span<byte>(key, Workload.KeyBytes));
            Bind(connection.From, 1, key, Workload.KeyBytes);
            bytes += Walk(connection.From);
        }
        EndRead(connection);
        return bytes;
    }

    public long Scan()
    {
        SqliteConnection connection = BeginRead();
        long bytes = Walk(connection.All);
        EndRead(connection);
        return bytes;
    }

    public void Dispose()
    {
        foreach (SqliteConnection reader in _readers)
            reader.Dispose();
        _writer.Dispose();
    }

    // One transaction serves all reads of a call, as one snapshot does for the other stores. Otherwise each read would take a file lock.
    private SqliteConnection BeginRead()
    {
        SqliteConnection connection = _isExclusive ? _writer
            : _readers.TryTake(out SqliteConnection? reader) ? reader : new SqliteConnection(_path, _cacheBytes, isExclusive: false);
        connection.Execute("BEGIN");
        return connection;
    }

    private void EndRead(SqliteConnection connection)
    {
        connection.Execute("COMMIT");
        if (!_isExclusive)
            _readers.Add(connection);
    }

    private static long Walk(nint statement)
    {
        long bytes = 0;
        while (Sqlite.sqlite3_step(statement) == Sqlite.HasRow)
            bytes += ScannedEntry.Copy(Column(statement, 0), Column(statement, 1));
        Sqlite.Check(Sqlite.sqlite3_reset(statement));
        return bytes;
    }

    private static ReadOnlySpan<byte> Column(nint statement, int column) =>
        new(Sqlite.sqlite3_column_blob(statement, column), Sqlite.sqlite3_column_bytes(statement, column));

    // The bytes stay where they are until the statement has run, so SQLite need not copy them: destructor 0.
    private static void Bind(nint statement, int index, byte* data, int bytes)
        => Sqlite.Check(Sqlite.sqlite3_bind_blob(statement, index, data, bytes, 0));
}
