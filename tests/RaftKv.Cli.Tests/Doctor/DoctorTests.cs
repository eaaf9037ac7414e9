using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Cli.Tests.Doctor;

/// <summary>Source: docs/operating/doctor.md. Each trouble is planted in real members, of an application and of servers.</summary>
[Long]
public abstract partial class DoctorTests
{
    private const int Warning = 3;
    private const int Critical = 4;
    private const int Kibibyte = 1024;

    private static readonly MemberSetup Plain = new();

    private protected abstract IExaminedCluster Create(int size);

    [Fact]
    public async Task A_healthy_cluster_has_no_findings_at_rest_or_under_load()
    {
        await using IExaminedCluster cluster = Create(3);
        await cluster.StartAsync(Plain, 0, 1, 2);
        await PutAsync(cluster, "k");

        string atRest = await Tool.SucceedAsync(["doctor", .. cluster.Flags]);
        Task<string> examining = Tool.SucceedAsync(["doctor", "-o", "json", .. cluster.Flags]);
        using PeriodicTimer pace = new(TimeSpan.FromMilliseconds(10), TimeProvider.System);
        while (!examining.IsCompleted && await pace.WaitForNextTickAsync())
            await Task.WhenAll(Enumerable.Range(0, 4).Select(writer => cluster.TryPutAsync($"k{writer}")));

        string work = cluster is ExaminedApplication ? @"Jobs and queues were not examined\. .*AddRaftKv.*\n" : "";
        Assert.Matches(
            $@"^Cluster \w+ has 3 members and tolerates 1 failure\.\nHashed: members .*\nNo backups are set up\.\n{work}\nNo findings\.", atRest);
        Assert.True((bool)JsonNode.Parse(await examining)!["healthy"]!);
    }

    [Fact, Slow]
    public async Task The_doctor_reports_a_stopped_member_and_then_the_lost_quorum_with_its_survivor()
    {
        await using IExaminedCluster cluster = Create(3);
        await cluster.StartAsync(Plain, 0, 1, 2);
        string[] names = await Task.WhenAll(Enumerable.Range(0, 3).Select(cluster.NameAsync));

        await cluster.StopAsync(2);
        JsonNode down = await FindAsync(cluster, "member", Warning);
        await cluster.StopAsync(1);
        JsonNode lost = await FindAsync(cluster, "quorum", Critical);

        Assert.Equal([names[2]], MembersOf(down));
        Assert.EndsWith("One more failure stops all writes.", (string?)down["text"], StringComparison.Ordinal);
        Assert.Equal(names[1..].Order(), MembersOf(lost).Order());
        Assert.Contains($"stop member {names[0]},", (string?)lost["nextStep"], StringComparison.Ordinal);
    }

    [Fact, Slow]
    public async Task The_doctor_reports_lag_for_a_member_whose_disk_hangs()
    {
        const int Quick = 30;
        await using IExaminedCluster cluster = Create(3);
        await cluster.StartAsync(Plain, 0, 1);
        await cluster.StartAsync(new MemberSetup { FlushDelay = Until.WaitLimit, QuickFlushes = Quick }, 2);

        JsonNode lag = await FindAsync(cluster, "lag", Warning, before: () => PutAsync(cluster, "k", times: 2 * Quick));

        Assert.Equal([await cluster.NameAsync(2)], MembersOf(lag));
    }

    [Fact, Slow]
    public async Task The_doctor_reports_a_slow_disk()
    {
        await using IExaminedCluster cluster = Create(1);
        await cluster.StartAsync(new MemberSetup { FlushDelay = TimeSpan.FromMilliseconds(120), QuickFlushes = 3 }, 0);
        await PutAsync(cluster, "k", times: 8);

        JsonNode slow = await FindAsync(cluster, "flush", Warning);

        Assert.Equal([await cluster.NameAsync(0)], MembersOf(slow));
    }

    [Fact, Slow]
    public async Task Low_disk_space_is_a_warning_and_a_full_disk_is_critical()
    {
        using SmallFileSystem disk = new(megabytes: 200);
        await using IExaminedCluster cluster = Create(1);
        await cluster.StartAsync(new MemberSetup { Disk = disk.Path }, 0);

        JsonNode low = await FindAsync(cluster, "space", Warning);
        File.OpenHandle(
            Path.Combine(disk.Path, "other"), FileMode.CreateNew, FileAccess.Write,
            preallocationSize: new DriveInfo(disk.Path).AvailableFreeSpace - (1024 * Kibibyte)).Dispose();
        int keys = 0;
        await Until.True(async () => !await cluster.TryPutAsync($"k{keys++}", 256 * Kibibyte), "puts are refused");
        JsonNode full = await FindAsync(cluster, "space", Critical);
        JsonNode report = await ExamineUntilAsync(cluster, before: null, static (code, _) => code == Critical);

        Assert.Matches(@"has only [\d.]+ MiB free", (string?)low["text"]);
        Assert.Contains("is full", (string?)full["text"], StringComparison.Ordinal);
        Assert.DoesNotContain("quota", report["findings"]!.ToJsonString(), StringComparison.Ordinal);
    }

    [Fact, Slow]
    public async Task The_doctor_reports_a_nearly_full_quota_and_then_the_alarm_which_its_advice_clears()
    {
        await using IExaminedCluster cluster = Create(1);
        await cluster.StartAsync(new MemberSetup { QuotaBytes = 8192 * Kibibyte }, 0);
        int keys = 0;
        while (keys < 45)
            await PutAsync(cluster, $"fill/{keys++}", 128 * Kibibyte);

        await FindAsync(cluster, "space", Warning, before: () => PutAsync(cluster, $"fill/{keys++}", 128 * Kibibyte));
        await Until.True(async () => !await cluster.TryPutAsync($"fill/{keys++}", 128 * Kibibyte), "puts are refused");
        JsonNode alarm = await FindAsync(cluster, "alarm", Critical);
        string deleted = await Tool.SucceedAsync(["delete", "fill/", "--prefix", "--yes", "-o", "json", .. cluster.Flags]);
        await Tool.SucceedAsync(["compact", $"{JsonNode.Parse(deleted)!["revision"]}", "--yes", .. cluster.Flags]);
        bool stays = ((string)alarm["nextStep"]!).Contains("raftkv disarm", StringComparison.Ordinal);

        await ExpectHealthyAsync(cluster, before: () => stays ? Tool.SucceedAsync(["disarm", .. cluster.Flags]) : Task.CompletedTask);
    }

    [Fact, Slow]
    public async Task The_doctor_reports_a_history_that_is_much_larger_than_the_data()
    {
        await using IExaminedCluster cluster = Create(1);
        await cluster.StartAsync(Plain, 0);
        await PutAsync(cluster, "k", 1024 * Kibibyte, times: 66);

        JsonNode history = await FindAsync(cluster, "history", Warning);

        Assert.Contains(nameof(KeyValueStoreOptions.HistoryBytesMax), (string?)history["nextStep"], StringComparison.Ordinal);
    }

    [Fact, Slow]
    public async Task The_doctor_detects_diverged_members_by_their_hashes()
    {
        await using IExaminedCluster cluster = Create(2);
        await cluster.StartAsync(Plain, 0, 1);
        await PutAsync(cluster, "k");
        await ExpectHealthyAsync(cluster);
        await Task.WhenAll(cluster.StopAsync(0), cluster.StopAsync(1));
        PutBehindTheLog(cluster.DirectoryOf(0), "one");
        PutBehindTheLog(cluster.DirectoryOf(1), "another");
        await cluster.StartAsync(Plain, 0, 1);

        JsonNode differs = await FindAsync(cluster, "hash", Critical);

        Assert.Equal(2, MembersOf(differs).Length);
        Assert.DoesNotContain("(hash)", (await Tool.RunAsync(["doctor", "--skip-hashes", .. cluster.Flags])).Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_doctor_reports_an_expiring_certificate_until_its_file_is_replaced()
    {
        using CertificateFolder files = new();
        string name = this is OfServers ? "server" : "peer";
        files.Issue(name, end: DateTimeOffset.UtcNow.AddHours(3.5));
        await using IExaminedCluster cluster = Create(1);
        await cluster.StartAsync(new MemberSetup { Certificates = files }, 0);

        JsonNode due = await FindAsync(cluster, "certificate", Warning);
        files.Issue(name);

        Assert.Matches($"'CN={name}'.* expires in 3 hours", (string?)due["text"]);
        await ExpectHealthyAsync(cluster);
    }

    [Fact]
    public async Task The_doctor_reports_failing_backups_until_their_folder_is_usable()
    {
        using TemporaryFolder folder = new();
        string target = Path.Combine(folder.Path, "backups");
        await File.WriteAllTextAsync(target, "a file where the folder should be");
        await using IExaminedCluster cluster = Create(1);
        // A new store would be refused, because the folder cannot be read.
        await cluster.StartAsync(new MemberSetup(), 0);
        await PutAsync(cluster, "first");
        await cluster.StopAsync(0);
        await cluster.StartAsync(new MemberSetup { BackupFolder = target }, 0);
        await PutAsync(cluster, "k");

        JsonNode failing = await FindAsync(cluster, "backup", exitCode: null);
        File.Delete(target);
        Directory.CreateDirectory(target);

        Assert.Contains(target, (string?)failing["text"], StringComparison.Ordinal);
        await ExamineUntilAsync(cluster, null, static (code, report) => code == 0 && report["lastBackupAgeSeconds"] is not null);
    }

    [Fact]
    public async Task The_doctor_fails_if_the_cluster_is_unreachable()
    {
        await using IExaminedCluster cluster = Create(1);

        (int exitCode, string output) = await Tool.RunAsync(["doctor", .. cluster.Flags]);

        Assert.Equal(1, exitCode);
        Assert.Contains("127.0.0.1", output, StringComparison.Ordinal);
    }

    private static async Task PutAsync(IExaminedCluster cluster, string key, int valueBytes = 1, int times = 1)
    {
        for (int put = 0; put < times; put++)
            await Until.True(() => cluster.TryPutAsync(key, valueBytes), $"{key} is written");
    }

    private static void PutBehindTheLog(string member, string value)
    {
        string file = Directory.EnumerateFiles(member, MvccStore.FileName, SearchOption.AllDirectories).First();
        using IStorageDirectory directory = OsDirectory.Open(Path.GetDirectoryName(file)!);
        using MvccStore store = MvccStore.Open(directory, new MvccOptions());
        StorePosition applied = store.Applied;
        using (MvccWriteTransaction batch = store.BeginWrite())
        {
            batch.BeginCommand();
            batch.Put("k"u8, System.Text.Encoding.UTF8.GetBytes(value));
            batch.Commit(applied);
        }
        store.Checkpoint();
    }

    // Members notice some troubles only after a moment. What the next step names must be a command of raftkv, a flag of its server or a setting.
    private static async Task<JsonNode> FindAsync(IExaminedCluster cluster, string check, int? exitCode, Func<Task>? before = null)
    {
        JsonNode? Among(JsonNode report) => report["findings"]!.AsArray().FirstOrDefault(finding => (string?)finding!["check"] == check);
        JsonNode found = Among(await ExamineUntilAsync(cluster, before, (code, report) => code == (exitCode ?? code) && Among(report) != null))!;
        foreach (string named in Quoted().Matches((string)found["nextStep"]!).Select(match => match.Groups[1].Value))
        {
            if (named.Split(' ') is ["raftkv", .. var command])
                Assert.Matches($@"Usage:\s+\S+ {string.Join(' ', command)} ", await Tool.SucceedAsync([.. command, "--help"]));
            else if (named.StartsWith("--", StringComparison.Ordinal))
                Assert.Contains(named, await Tool.SucceedAsync("serve", "--help"), StringComparison.Ordinal);
            else
                Assert.NotNull(typeof(KeyValueStoreOptions).GetProperty(named));
        }
        return found;
    }

    private static Task<JsonNode> ExpectHealthyAsync(IExaminedCluster cluster, Func<Task>? before = null) =>
        ExamineUntilAsync(cluster, before, static (code, report) => code == 0 && report["findings"]!.AsArray().Count == 0);

    private static async Task<JsonNode> ExamineUntilAsync(IExaminedCluster cluster, Func<Task>? before, Func<int, JsonNode, bool> isExpected)
    {
        using CancellationTokenSource deadline = new(Until.WaitLimit);
        using PeriodicTimer pace = new(TimeSpan.FromMilliseconds(200), TimeProvider.System);
        while (true)
        {
            await (before?.Invoke() ?? Task.CompletedTask);
            (int code, string output) = await Tool.RunAsync(["doctor", "-o", "json", .. cluster.Flags]);
            if (code is 0 or Warning or Critical && JsonNode.Parse(output) is { } report && isExpected(code, report))
                return report;
            Assert.False(deadline.IsCancellationRequested, $"The doctor still ends with {code}: {output}");
            await pace.WaitForNextTickAsync();
        }
    }

    private static string[] MembersOf(JsonNode finding) => [.. finding["members"]!.AsArray().Select(name => (string)name!)];

    [GeneratedRegex("`([^`]+)`")]
    private static partial Regex Quoted();

    public sealed class OfApplications : DoctorTests
    {
        private protected override IExaminedCluster Create(int size) => new ExaminedApplication(size);
    }

    public sealed class OfServers : DoctorTests
    {
        private protected override IExaminedCluster Create(int size) => new ExaminedServers(size);
    }
}
