using System.Collections.Concurrent;
using System.Text.RegularExpressions;

namespace RaftKv.Tests.Network.Buckets;

/// <summary>Backups in SeaweedFS and Azurite: by the targets alone, by applications and by <c>raftkv</c>.</summary>
[Long]
public sealed class EmulatorTests(Emulators emulators) : IClassFixture<Emulators>
{
    private const int Part = 5 << 20;

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(10);

    public static TheoryData<Service> Services => [Service.S3, Service.Azure];

    [Theory, MemberData(nameof(Services))]
    public async Task Files_of_any_length_are_written_listed_read_and_deleted(Service service)
    {
        IBackupTarget target = await emulators.OpenAsync(service, "/files/a b/");
        await (await emulators.OpenAsync(service, "files/a b/below")).WriteAsync("other", Stream.Null, default);
        await (await emulators.OpenAsync(service, "files/a bc")).WriteAsync("other", Stream.Null, default);
        int[] lengths = [0, 1, 16 * 1024, Part, (2 * Part) + 1];

        foreach (int length in lengths)
        {
            byte[] content = new byte[length];
            new Random(length).NextBytes(content);
            await target.WriteAsync($"{length}", new MemoryStream(content), default);
            using MemoryStream copy = new();
            await using Stream file = await target.OpenAsync($"{length}", default);
            await file.CopyToAsync(copy);
            Assert.True(content.AsSpan().SequenceEqual(copy.ToArray()));
        }

        Assert.Equal(lengths, (await target.ListAsync(default)).Select(int.Parse).Order());
        await target.DeleteAsync("1", default);
        await target.DeleteAsync("1", default);
        await Assert.ThrowsAsync<FileNotFoundException>(() => target.OpenAsync("1", default));
    }

    [Theory, MemberData(nameof(Services))]
    public async Task A_cancelled_upload_leaves_no_file_and_no_parts(Service service)
    {
        ConcurrentQueue<HttpResponseMessage> responses = [];
        IBackupTarget target = await emulators.OpenAsync(service, "abandoned", responses);
        using CancellationTokenSource giveUp = new();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => target.WriteAsync("a", new CancelingStream(giveUp), giveUp.Token));

        Assert.Contains(responses, static response => response.RequestMessage!.Method == HttpMethod.Put && response.IsSuccessStatusCode);
        Assert.Empty(await target.ListAsync(default));
        if (service == Service.S3)
        {
            using Amazon.S3.AmazonS3Client client = Clients.S3(emulators.NewHandler(), emulators.PortOf(service));
            Assert.Empty((await client.ListMultipartUploadsAsync(Emulators.Bucket)).MultipartUploads ?? []);
        }
    }

    [Slow]
    [Theory, MemberData(nameof(Services))]
    public async Task An_idle_cluster_rarely_lists_the_bucket_but_still_detects_a_truncated_file(Service service)
    {
        ConcurrentQueue<HttpResponseMessage> responses = [];
        IBackupTarget target = await emulators.OpenAsync(service, "idle", responses);
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new()
        {
            Storage = new MemoryDirectory(), Backup = new() { Target = target, Interval = Interval, Timeout = Until.WaitLimit },
        });
        await store.PutAsync("k", "v");
        await Until.True(() => store.BackupStatus!.Revision == 2, "the key is saved");
        int Listings() => responses.Count(static response => response.RequestMessage!.RequestUri!.Query.Contains("list", StringComparison.Ordinal));
        int before = Listings();
        await Until.True(() => Listings() >= before + 3, "the last busy round is over");

        responses.Clear();
        long start = TimeProvider.System.GetTimestamp();
        await Until.True(() => Listings() >= 4, "the target is listed four more times");

        (double intervals, HttpResponseMessage[] idle) = (TimeProvider.System.GetElapsedTime(start) / Interval, [.. responses]);
        TestContext.Current.TestOutputHelper!.WriteLine($"{idle.Length} requests in {intervals:0} intervals");
        Assert.True(intervals >= 3 * 60);
        // A listing, and the first and last bytes of four files at most.
        Assert.InRange(idle.Length, 4, 5 * (1 + (4 * 2)));
        Assert.All(idle, static response => Assert.Equal(HttpMethod.Get, response.RequestMessage!.Method));
        Assert.All(idle, static response => Assert.InRange(response.Content.Headers.ContentLength ?? 0, 0, 16 * 1024));

        async Task<string> NewestFullAsync() =>
            (await target.ListAsync(default)).Order().Last(static name => name.EndsWith(".full", StringComparison.Ordinal));
        string full = await NewestFullAsync();
        byte[] half;
        await using (Stream file = await target.OpenAsync(full, default))
            await file.ReadExactlyAsync(half = new byte[file.Length / 2]);
        await target.WriteAsync(full, new MemoryStream(half), default);
        await Until.True(async () => await NewestFullAsync() != full, "a new full backup replaces the truncated one");
    }

    [Slow]
    [Theory, MemberData(nameof(Services))]
    public async Task Three_replicas_without_volumes_restore_their_data_after_all_are_killed(Service service)
    {
        IBackupTarget target = await emulators.OpenAsync(service, "shop");
        string url = emulators.Url(service, "shop");
        HostProcess[] first = StartReplicas($"{service}-first", url, restores: false);
        long revision = 0;
        for (int i = 0; i < 9; i++)
            revision = long.Parse(await CallAsync(HttpMethod.Put, $"{8001 + (i % 3)}/keys/order{i}/paid{i}"), null);
        await Until.True(() => IsSaved(target, revision), "the last write is saved");

        await Task.WhenAll(first.Select(static replica => replica.KillAsync()));
        Directory.Delete(Path.Combine(emulators.Folder, $"{service}-first"), recursive: true);
        HostProcess[] second = StartReplicas($"{service}-second", url, restores: true);

        for (int i = 0; i < 9; i++)
            Assert.Equal($"paid{i}", await CallAsync(HttpMethod.Get, $"{8003 - (i % 3)}/keys/order{i}"));
        revision = long.Parse(await CallAsync(HttpMethod.Put, "8001/keys/order9/paid9"), null);
        await Until.True(() => IsSaved(target, revision), "the new cluster saves too");
        await Task.WhenAll(second.Select(static replica => replica.KillAsync()));
        Assert.All([.. first, .. second], static replica => AssertNoSecret(replica.Log));
    }

    [Slow]
    [Theory, MemberData(nameof(Services))]
    public async Task The_program_saves_to_and_restores_from_URLs(Service service)
    {
        IBackupTarget target = await emulators.OpenAsync(service, "server");
        string folder = service == Service.S3 ? emulators.Url(service, "server") : $"azblob://{Emulators.Bucket}/server";
        string file = emulators.Url(service, "single/a.db");
        HostProcess server = await ServeAsync($"{service}-1", $"--backup-folder={folder}", "--backup-interval=100ms");
        await RunAsync(0, "put", "k", "paid");
        await Until.True(() => IsSaved(target, 2), "the key is saved");
        Assert.Contains("single/a.db", await RunAsync(0, "snapshot", "save", file), StringComparison.Ordinal);
        await server.KillAsync();

        Assert.Contains(" to 2, saved from", await RunAsync(0, "snapshot", "status", folder), StringComparison.Ordinal);
        await RunAsync(0, "snapshot", "restore", folder, $"--data-dir={service}-2");
        await RunAsync(0, "snapshot", "restore", file, $"--data-dir={service}-3");
        foreach (string[] flags in (string[][])[[$"{service}-2"], [$"{service}-3"], [$"{service}-4", $"--restore-folder={folder}"]])
        {
            server = await ServeAsync(flags[0], flags[1..]);
            Assert.Contains("paid", await RunAsync(0, "get", "k"), StringComparison.Ordinal);
            await server.KillAsync();
            AssertNoSecret(server.Log);
        }
    }

    [Slow]
    [Theory, MemberData(nameof(Services))]
    public async Task A_missing_bucket_denied_access_and_an_empty_folder_each_get_one_clear_error(Service service)
    {
        await emulators.OpenAsync(service, "");

        Assert.Matches(
            "^Cannot list [^ ]+/absent/a: the (bucket|container) does not exist. Create it, or correct the URL.$",
            await RunAsync(1, "snapshot", "status", emulators.Url(service, "a", bucket: "absent")));
        Assert.Matches(
            @"^Cannot list [^ ]+/backups/a: access is denied \(\w+\)\. Check the credentials[^\n]+$",
            await RunAsync(1, "snapshot", "restore", emulators.Url(service, "a", isDenied: true), "--data-dir=denied"));
        Assert.Matches(
            "^[^ ]+/backups/a is neither a file nor a folder with backups. Check the URL.$",
            await RunAsync(1, "snapshot", "status", emulators.Url(service, "a")));
    }

    private static bool IsSaved(IBackupTarget target, long revision) =>
        BackupReport.Examine(new RestoreOptions { Target = target }).Ranges.Any(range => range.LastRevision >= revision);

    private static void AssertNoSecret(string log) => Assert.DoesNotMatch("SECRETsecret|sig=", log);

    // The settings are those of the manual.
    private HostProcess[] StartReplicas(string name, string url, bool restores)
    {
        string manual = File.ReadAllText(Path.Combine(AppContext.BaseDirectory, "backups.md"));
        string settings = Regex.Matches(manual, "```json\n(.*?)```", RegexOptions.Singleline)[restores ? 1 : 0].Groups[1].Value;
        string root = Directory.CreateDirectory(Path.Combine(emulators.Folder, name)).FullName;
        File.WriteAllText(Path.Combine(root, "appsettings.json"), settings.Replace("s3://shop-backups/orders", url, StringComparison.Ordinal));
        return
        [
            .. Enumerable.Range(1, 3).Select(i => emulators.Start(
                "dotnet", Deployment.CurrentProgram, $"--contentRoot={root}", $"--urls=http://127.0.0.1:{8000 + i}",
                $"--RaftKv:DataDirectory={Path.Combine(root, $"{i}")}",
                "--RaftKv:Peers=127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003", $"--RaftKv:Listen=127.0.0.1:{7000 + i}",
                "--RaftKv:Backup:Interval=200ms", "--Logging:LogLevel:Microsoft.AspNetCore=None")),
        ];
    }

    private async Task<string> CallAsync(HttpMethod method, string portAndPath)
    {
        string? body = null;
        await Until.True(
            async () =>
            {
                using HttpRequestMessage request = new(method, $"http://127.0.0.1:{portAndPath}");
                try
                {
                    using HttpResponseMessage response = await emulators.Http.SendAsync(request);
                    body = await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync();
                }
                catch (HttpRequestException)
                {
                    // The replica is starting. Polling at once would take the processors from it.
                    await Task.Delay(TimeSpan.FromMilliseconds(150), TimeProvider.System);
                }
                return body is not null;
            },
            $"{method} {portAndPath} succeeds");
        return body!;
    }

    private HostProcess StartProgram(string[] arguments) => Environment.GetEnvironmentVariable("RAFTKV_PROGRAM") is { } published
        ? emulators.Start(published, arguments)
        : emulators.Start("dotnet", [HostedServer.Present, .. arguments]);

    private async Task<HostProcess> ServeAsync(string directory, params string[] flags)
    {
        HostProcess server = StartProgram(["serve", $"--data-dir={directory}", .. flags]);
        await server.ReportsAsync("ready to serve client requests");
        return server;
    }

    private async Task<string> RunAsync(int exitCode, params string[] arguments)
    {
        HostProcess command = StartProgram(arguments);
        Assert.True(exitCode == await command.Ended.WaitAsync(Until.WaitLimit), command.Log);
        AssertNoSecret(command.Log);
        return command.Log;
    }

    private sealed class CancelingStream(CancellationTokenSource giveUp) : MemoryStream(new byte[3 * Part])
    {
        public override int Read(byte[] buffer, int offset, int count)
        {
            if (Position > Part)
                giveUp.Cancel();
            return base.Read(buffer, offset, count);
        }
    }
}
