namespace RaftKv.Etcd.Tests.Security;

/// <summary>A setting of the server or the tool that an unset variable has left blank never opens access.</summary>
public sealed class BlankSettingTests : IDisposable
{
    private const string Placeholder = "a secret of 16 characters or more";

    private readonly TemporaryFolder _folder = new();

    [Theory]
    [InlineData("--peer-cert-allowed-cn=,")]
    [InlineData("--peer-cert-allowed-hostname= ")]
    [InlineData("--client-cert-allowed-cn= , ")]
    [InlineData("--client-cert-allowed-hostname=,")]
    [InlineData("--host-whitelist=,")]
    [InlineData("--host-whitelist= ")]
    [InlineData("--cipher-suites=,")]
    public Task A_list_of_blank_names_is_refused(string flag) => RequireRefusalAsync($"{flag.Split('=')[0]} has only blank names", [flag]);

    [Fact]
    public async Task A_server_that_saves_backups_refuses_a_blank_key_or_a_placeholder()
    {
        string backups = $"--backup-folder={Path.Combine(_folder.Path, "backups")}";
        string keyFile = Path.Combine(_folder.Path, "key");
        File.WriteAllText(keyFile, Placeholder);

        await RequireRefusalAsync("--backup-encryption-key-file is empty", [backups, "--backup-encryption-key-file="]);
        await RequireRefusalAsync("ETCD_BACKUP_ENCRYPTION_KEY_FILE is empty", [backups], new() { ["ETCD_BACKUP_ENCRYPTION_KEY_FILE"] = "" });
        await RequireRefusalAsync("looks like a placeholder", [backups, $"--backup-encryption-key-file={keyFile}"]);
    }

    [Theory]
    [InlineData("RAFTKV_BACKUP_ENCRYPTION_KEY", "", "RAFTKV_BACKUP_ENCRYPTION_KEY is empty")]
    [InlineData("ETCD_BACKUP_ENCRYPTION_KEY_FILE", "", "ETCD_BACKUP_ENCRYPTION_KEY_FILE is empty")]
    [InlineData("RaftKv__BackupEncryptionKey", "", "RaftKv__BackupEncryptionKey is empty")]
    [InlineData("RAFTKV_BACKUP_ENCRYPTION_KEY", Placeholder, "looks like a placeholder")]
    public async Task The_tool_saves_no_snapshot_with_a_blank_key_or_a_placeholder(string variable, string key, string error)
    {
        await using EmbeddedMembers cluster = await new EmbeddedMembers().StartAsync(1);
        cluster.Variables[variable] = key;

        await cluster.FailAsync(error, "snapshot", "save", Path.Combine(_folder.Path, "a.backup"));

        Assert.Empty(Directory.GetFileSystemEntries(_folder.Path));
    }

    [Theory]
    [InlineData("", "RaftKv:BackupEncryptionKey is empty")]
    [InlineData(Placeholder, "BackupEncryptionKey looks like a placeholder")]
    public async Task An_application_with_a_blank_key_or_a_placeholder_serves_but_writes_no_backup(string key, string error)
    {
        await using EmbeddedApi api = await EmbeddedApi.StartAsync(build: builder => builder.Configuration["RaftKv:BackupEncryptionKey"] = key);
        await api.Store.PutAsync("a", "1");
        using MemoryStream backup = new();

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => api.Store.BackupAsync(backup));

        Assert.Contains(error, refusal.Message, StringComparison.Ordinal);
        Assert.Equal((RaftKvError.InvalidOptions, 0), (refusal.Error, backup.Length));
    }

    [Fact]
    public async Task A_member_with_a_placeholder_as_its_key_gives_the_tool_no_snapshot()
    {
        await using EmbeddedMembers cluster = await new EmbeddedMembers { BackupEncryptionKey = Placeholder }.StartAsync(1);

        await cluster.FailAsync("looks like a placeholder", "snapshot", "save", Path.Combine(_folder.Path, "a.backup"));

        Assert.Empty(Directory.GetFileSystemEntries(_folder.Path));
    }

    [Fact]
    public async Task The_tool_sends_no_password_without_TLS_because_of_a_blank_CA_file()
    {
        using ReservedPort unused = new();
        await using EmbeddedMembers tool = new();
        tool.Variables["RAFTKV_CACERT"] = "";

        await tool.FailAsync("RAFTKV_CACERT is empty", "get", "key", $"--endpoints={unused.Address}", "--user=app:password");
    }

    public void Dispose() => _folder.Dispose();

    private async Task RequireRefusalAsync(string error, string[] flags, Dictionary<string, string>? variables = null)
    {
        Seat seat = new(_folder.Path, "a");
        await using ServerRun run = ServerRun.Here([.. seat.Flags(), .. flags], variables ?? []);

        Assert.Equal(1, await run.SettleAsync());
        Assert.Contains(error, run.Log, StringComparison.Ordinal);
        Assert.False(Directory.Exists(seat.DataDirectory));
    }
}
