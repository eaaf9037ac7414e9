using System.Security.Cryptography;
using System.Text.Json;
using System.Threading.Channels;
using Npgsql;

namespace RaftKv.Load.Databases;

/// <summary>The usual PostgreSQL patterns, with prepared statements: a SKIP LOCKED table with NOTIFY, row locks and advisory locks.</summary>
internal sealed class PostgresBackend(NpgsqlDataSource source, Deliveries deliveries) : IDataBackend
{
    public const string Schema = """
        CREATE TABLE items (queue text, id bigserial, value text NOT NULL, PRIMARY KEY (queue, id));
        CREATE TABLE grouped_items (name int, id bigserial, value text NOT NULL, PRIMARY KEY (name, id));
        CREATE TABLE item_groups (name int PRIMARY KEY, head bigint);
        CREATE INDEX ON item_groups (head);
        CREATE TABLE pairs (key int PRIMARY KEY, value bytea NOT NULL);
        CREATE TABLE numbers (name text PRIMARY KEY, value bigint NOT NULL);
        INSERT INTO numbers VALUES ('updated', 0), ('counter', 0);
        -- The queue is often empty when it is analyzed, and a plan for an empty table would scan the whole backlog for each item.
        ALTER DATABASE postgres SET enable_seqscan = off;
        ALTER DATABASE postgres SET enable_sort = off;
        """;

    private const string Put = "INSERT INTO pairs VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET value = excluded.value";

    private const string Insert =
        "WITH added AS (INSERT INTO items (queue, value) SELECT $1, $2 FROM generate_series(1, $3)) SELECT pg_notify($4, $1)";

    private const string Take =
        "DELETE FROM items WHERE ctid = (SELECT ctid FROM items WHERE queue = $1 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING value";

    private const string InsertIntoGroups = """
        WITH added AS (INSERT INTO grouped_items (name, value) SELECT n % $2, $3 FROM generate_series(1, $4) n RETURNING name, id),
        opened AS (
            INSERT INTO item_groups SELECT name, min(id) FROM added GROUP BY name
            ON CONFLICT (name) DO UPDATE SET head = coalesce(item_groups.head, excluded.head))
        SELECT pg_notify('backlog', $1)
        """;

    // A handler locks the row of the free group with the oldest item, and moves its head. So no statement scans the items of busy groups.
    private const string TakeFromGroup = """
        WITH free AS (SELECT name, head FROM item_groups WHERE head IS NOT NULL ORDER BY head LIMIT 1 FOR UPDATE SKIP LOCKED),
        moved AS (
            UPDATE item_groups SET head = (SELECT min(id) FROM grouped_items WHERE name = (SELECT name FROM free) AND id > (SELECT head FROM free))
            WHERE name = (SELECT name FROM free))
        DELETE FROM grouped_items WHERE name = (SELECT name FROM free) AND id = (SELECT head FROM free) RETURNING value
        """;

    public bool IsLeader => false;

    /// <summary>Ends if a handler or the listener fails.</summary>
    public Task Background { get; private set; } = Task.CompletedTask;

    public static async Task<PostgresBackend> StartAsync(int process, string connectionString, Deliveries deliveries)
    {
        NpgsqlDataSource source = NpgsqlDataSource.Create(connectionString);
        PostgresBackend backend = new(source, deliveries);
        NpgsqlConnection listener = await source.OpenConnectionAsync();
        await RunAsync(listener, "LISTEN item; LISTEN backlog");
        List<Task> loops = [];
        foreach ((string queue, int handlers) in Deliveries.QueuesOf(process))
        {
            // A full channel drops the signal, because every handler will then query the table anyway.
            Channel<bool> signals = Channel.CreateBounded<bool>(handlers);
            listener.Notification += (_, notice) =>
            {
                for (int i = 0; notice.Payload == queue && i < (notice.Channel == "item" ? 1 : handlers); i++)
                    signals.Writer.TryWrite(true);
            };
            loops.AddRange(Enumerable.Range(0, handlers).Select(_ => backend.ConsumeAsync(queue, signals.Reader)));
        }
        backend.Background = Task.WhenAny([.. loops, ListenAsync(listener)]).Unwrap();
        return backend;
    }

    public Task PutAsync(int number) => RunAsync(Put, number, RandomNumberGenerator.GetBytes(RaftKvBackend.ValueBytes));

    public Task EnqueueAsync(string queue) => RunAsync(Insert, queue, NewItem(), 1, "item");

    public async Task FillAsync(string queue, int count)
    {
        await RunAsync("VACUUM (TRUNCATE false) items");
        await RunAsync(Insert, queue, NewItem(), count, "backlog");
    }

    public async Task FillGroupsAsync(int count)
    {
        await RunAsync("VACUUM (TRUNCATE false) grouped_items, item_groups");
        await RunAsync(InsertIntoGroups, Deliveries.GroupedQueue, Deliveries.Groups, NewItem(), count);
    }

    public async Task UpdateAsync()
    {
        await using NpgsqlConnection connection = await source.OpenConnectionAsync();
        await using NpgsqlTransaction transaction = await connection.BeginTransactionAsync();
        long old = (long)(await RunAsync(connection, "SELECT value FROM numbers WHERE name = 'updated' FOR UPDATE"))!;
        await RunAsync(connection, "UPDATE numbers SET value = $1 WHERE name = 'updated'", old + 1);
        await transaction.CommitAsync();
    }

    public Task AddAsync() => RunAsync("UPDATE numbers SET value = value + 1 WHERE name = 'counter' RETURNING value");

    public async Task LockAsync(int number)
    {
        await using NpgsqlConnection connection = await source.OpenConnectionAsync();
        await RunAsync(connection, "SELECT pg_advisory_lock($1)", number);
        await RunAsync(connection, "SELECT pg_advisory_unlock($1)", number);
    }

    private static string NewItem() => JsonSerializer.Serialize(WorkItem.Create(), WorkJson.Default.WorkItem);

    private static async Task ListenAsync(NpgsqlConnection listener)
    {
        while (true)
            await listener.WaitAsync();
    }

    private static async Task<object?> RunAsync(NpgsqlConnection connection, string sql, params object[] values)
    {
        await using NpgsqlCommand command = new(sql, connection);
        foreach (object value in values)
            command.Parameters.Add(new NpgsqlParameter { Value = value });
        return await command.ExecuteScalarAsync();
    }

    private async Task RunAsync(string sql, params object[] values)
    {
        await using NpgsqlConnection connection = await source.OpenConnectionAsync();
        await RunAsync(connection, sql, values);
    }

    private async Task ConsumeAsync(string queue, ChannelReader<bool> signals)
    {
        await foreach (bool _ in signals.ReadAllAsync())
        {
            await using NpgsqlConnection connection = await source.OpenConnectionAsync();
            while (true)
            {
                await using NpgsqlTransaction transaction = await connection.BeginTransactionAsync();
                Task<object?> taking = queue == Deliveries.GroupedQueue ? RunAsync(connection, TakeFromGroup) : RunAsync(connection, Take, queue);
                if (await taking is not string value)
                    break;
                await deliveries.HandleAsync(JsonSerializer.Deserialize(value, WorkJson.Default.WorkItem)!);
                await transaction.CommitAsync();
            }
        }
    }
}
