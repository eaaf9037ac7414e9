using System.Security.Cryptography;
using Npgsql;

namespace RaftKv.Load.Databases;

/// <summary>A PostgreSQL primary and two standbys on loopback. A commit waits for the flushes of the primary and of either standby.</summary>
/// <param name="directory">Where the servers' files are.</param>
/// <param name="flushes">The delay of each flush, or null for none.</param>
/// <param name="links">The relays between the primary's zone and those of the standbys, or null for direct connections.</param>
internal sealed class PostgresCluster(string directory, SlowFlushes? flushes, DelayedLinks? links = null) : IDisposable
{
    private const string Installations = "/usr/lib/postgresql";
    private const string User = "postgres";

    private readonly string _programs = FindPrograms();
    private readonly string _password = RandomNumberGenerator.GetHexString(32);
    private readonly int[] _ports = Loopback.FreePorts(3);
    private readonly List<ServerProcess> _servers = [];
    private int _remotePrimaryPort;

    public string ConnectionString => ConnectionStringTo(_ports[0]);

    /// <summary>The connection to the primary from a standby's zone, once the cluster has started.</summary>
    public string RemoteConnectionString => ConnectionStringTo(_remotePrimaryPort);

    public string Version => ChildProcess.Output(Path.Combine(_programs, "postgres"), "--version").Trim();

    public async Task StartAsync()
    {
        _remotePrimaryPort = links?.RelayTo(_ports[0]).Port ?? _ports[0];
        CreateDirectories();
        foreach ((int number, int port) in _ports.Index())
        {
            _servers.Add(new ServerProcess(Command("postgres", "-D", DataOf(number), "-p", $"{port}"), $"127.0.0.1:{port}", flushes?.Variables));
            _servers[^1].Start();
        }
        await using NpgsqlDataSource source = NpgsqlDataSource.Create(ConnectionString);
        for (int attempt = 0; !await HasStandbysAsync(source); attempt++)
        {
            _servers.ForEach(static server => server.ThrowIfEnded());
            if (attempt == 600)
                throw new TimeoutException($"PostgreSQL's standbys have not connected: {_servers[^1].LastLines}");
            await Task.Delay(100);
        }
        await using NpgsqlCommand create = source.CreateCommand(PostgresBackend.Schema);
        await create.ExecuteNonQueryAsync();
    }

    // Unlike a kill, an immediate shutdown also ends the server's child processes and frees its shared memory.
    public void Dispose()
    {
        foreach ((int number, ServerProcess server) in _servers.Index())
        {
            using (server)
            {
                if (!server.HasEnded)
                    ChildProcess.Output(Command("pg_ctl", "stop", "-D", DataOf(number), "-m", "immediate"));
            }
        }
    }

    private static string FindPrograms() => (Directory.Exists(Installations) ? Directory.GetDirectories(Installations) : [])
        .Select(static version => Path.Combine(version, "bin")).Where(static bin => File.Exists(Path.Combine(bin, "initdb")))
        .Max(StringComparer.Ordinal) ?? throw new FileNotFoundException($"{Installations} has no server. Install the package postgresql.");

    private static async Task<bool> HasStandbysAsync(NpgsqlDataSource source)
    {
        try
        {
            await using NpgsqlCommand count = source.CreateCommand("SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'");
            return await count.ExecuteScalarAsync() is 2L;
        }
        catch (NpgsqlException starting) when (starting.IsTransient)
        {
            return false;
        }
    }

    private void CreateDirectories()
    {
        string passwordFile = Path.Combine(Directory.CreateDirectory(directory).FullName, "password");
        ChildProcess.Output("chmod", "700", directory);
        File.WriteAllText(passwordFile, _password);
        if (Environment.IsPrivilegedProcess)
            ChildProcess.Output("chown", "-R", User, directory);
        ChildProcess.Output(Command("initdb", "-D", DataOf(0), "-U", User, "-A", "scram-sha-256", "--pwfile", passwordFile, "--no-locale", "-N"));
        File.AppendAllText(Path.Combine(DataOf(0), "postgresql.conf"), $"""
            listen_addresses = '127.0.0.1'
            unix_socket_directories = ''
            max_connections = 200
            wal_sync_method = fdatasync
            synchronous_commit = on
            synchronous_standby_names = 'ANY 1 (*)'
            primary_conninfo = 'host=127.0.0.1 port={_remotePrimaryPort} user={User} password={_password}'
            wal_retrieve_retry_interval = 100ms
            wal_keep_size = 1GB

            """);
        for (int standby = 1; standby < _ports.Length; standby++)
        {
            ChildProcess.Output("cp", "-a", DataOf(0), DataOf(standby));
            File.WriteAllText(Path.Combine(DataOf(standby), "standby.signal"), "");
        }
        // Otherwise the kernel would write the new files back during a measurement.
        ChildProcess.Output("sync", "--file-system", directory);
    }

    private string ConnectionStringTo(int port) => $"Host=127.0.0.1;Port={port};Username={User};Password={_password};SSL Mode=Disable;"
        + "GSS Encryption Mode=Disable;Max Auto Prepare=32;No Reset On Close=true";

    private string DataOf(int number) => Path.Combine(directory, $"server{number}");

    // PostgreSQL refuses to run as root, so root runs it as the package's own user.
    private string[] Command(string program, params string[] arguments)
    {
        string[] asUser = Environment.IsPrivilegedProcess ? ["setpriv", "--reuid", User, "--regid", User, "--clear-groups"] : [];
        return ["env", "--chdir", directory, .. asUser, Path.Combine(_programs, program), .. arguments];
    }
}
