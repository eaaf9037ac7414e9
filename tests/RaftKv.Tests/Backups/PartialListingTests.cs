using RaftKv.Backups;

namespace RaftKv.Tests.Backups;

/// <summary>A target may omit files from a listing without any sign of an error. The other names often show that.</summary>
public sealed class PartialListingTests
{
    private const ulong First = 0x1_0000_0001;
    private const ulong Second = 0x1_0000_0002;

    [Fact]
    public void A_restore_is_refused_if_a_full_backup_is_newer_than_all_listed_change_files()
    {
        List<BackupFileName> files = Chain(First, "1 - - 2 -");
        RestoreOptions newest = Listing(files.SkipLast(2));

        Assert.Contains($"which follows {files[^3]}", Refusal(newest), StringComparison.Ordinal);
        Assert.Contains($"which follows {files[^3]}", Refusal(newest with { Time = At(60) }), StringComparison.Ordinal);
        Assert.Equal(3, RestorePoint.Find(newest with { Time = At(2) }).Revision);
        Assert.Equal(4, RestorePoint.Find(newest with { Revision = 4 }).Revision);
    }

    [Fact]
    public void The_status_reports_a_full_backup_that_is_newer_than_all_listed_change_files()
    {
        List<BackupFileName> files = Chain(First, "1 - - 2");

        Assert.Contains($"{files[^2]}: the change file after it is missing.", BackupReport.Examine(Listing(files.SkipLast(1))).Defects);
    }

    [Fact]
    public void A_restore_is_refused_if_only_the_full_backup_of_a_later_history_is_listed()
    {
        BackupFileName laterFullBackup = Chain(Second, "1", start: 100)[0];
        RestoreOptions newest = Listing([.. Chain(First, "1 -"), laterFullBackup]);

        Assert.Contains($"which follows {laterFullBackup}", Refusal(newest), StringComparison.Ordinal);
        Assert.Equal(3, RestorePoint.Find(newest with { History = BackupFileName.ToDisplayString(First) }).Revision);
    }

    [Fact]
    public void A_restore_by_time_is_refused_if_a_missing_file_may_have_been_saved_by_then()
    {
        List<BackupFileName> files = Chain(First, "1 - - - 2 -");
        RestoreOptions options = Listing(files.Where(static file => file.CapturedAt != At(3) && file.CapturedAt != At(4)));

        Assert.Contains("lacks the file *-5-", Refusal(options with { Time = At(4) }), StringComparison.Ordinal);
        Assert.Equal(3, RestorePoint.Find(options with { Time = At(2) }).Revision);
        Assert.Equal(6, RestorePoint.Find(options with { Time = At(5) }).Revision);
    }

    [Fact]
    public void A_restore_by_time_does_not_use_an_abandoned_history_for_the_missing_beginning_of_its_successor()
    {
        (List<BackupFileName> abandoned, List<BackupFileName> current) = (Chain(First, "1 -"), Chain(Second, "1 - 2 -", start: 100));
        HistoryReplacementMarker marker = new(Second, First, abandoned[^1].Id, 3);
        RestoreOptions options = Listing([.. abandoned, .. current.Skip(3)], marker);

        Assert.Contains("lacks the file *-102-", Refusal(options with { Time = At(101) }), StringComparison.Ordinal);
        Assert.Equal(2, RestorePoint.Find(options with { Time = At(1).AddMilliseconds(1) }).Revision);
        Assert.Equal(3, RestorePoint.Find(Listing([.. abandoned, .. current], marker) with { Time = At(50) }).Revision);
    }

    [Fact]
    public void A_restore_of_a_revision_warns_if_a_later_file_of_that_revision_is_missing()
    {
        List<BackupFileName> files = Chain(First, "1 - = -");

        RestorePoint point = RestorePoint.Find(Listing(files.Except([files[^2]])) with { Revision = 3 });

        Assert.Contains("lacks the file *-3-", point.Warning, StringComparison.Ordinal);
        Assert.Null(RestorePoint.Find(Listing(files) with { Revision = 3 }).Warning);
    }

    [Theory]
    [InlineData("1 - 2 - 0 - 3 - 4 -", 1)]
    [InlineData("=1 = =2 = =3 =0 = =4 =", 1)]
    [InlineData("1 2 3 - 0 - 0 - 0 -", 20)]
    [InlineData("1 2 3 - |0 - 0 - 0 - |0 -", 19)]
    public void Pruning_by_a_partial_listing_deletes_no_file_that_a_kept_state_needs(string chain, int unscheduledAtEnd)
    {
        List<BackupFileName> files = Chain(First, chain + string.Concat(Enumerable.Repeat(" 0", unscheduledAtEnd)));
        BackupState state = new()
        {
            LastFullBackup = files.Last(static file => file.IsFullBackup),
            FullBackupGeneration = files.Max(static file => file.FullBackupGeneration),
        };
        BackupFileName[] Outdated(IEnumerable<BackupFileName> listed) =>
            [.. BackupRetentionPolicy.FindOutdatedFiles(new BackupHistory(First, listed), state, keepCount: 2)];
        BackupFileName[] outdated = Outdated(files);
        Assert.NotEmpty(outdated);

        for (int round = 0; round < Seeds.Rounds(300); round++)
        {
            Random random = new((int)Seeds.First + round);
            Assert.Empty(Outdated([.. files.Where(_ => random.Next(12) > 0)]).Except(outdated));
        }
    }

    [Fact]
    public void Pruning_still_deletes_a_late_side_branch_of_a_pruned_file()
    {
        List<BackupFileName> files = Chain(First, "1 - 2 - 3 - 4 -");
        BackupFileName sideFile = new(First, At(6), files[5].Revision, files[5].Revision + 2, 99, files[5].Id);
        BackupState state = new() { LastFullBackup = files[^3], FullBackupGeneration = 4 };

        Assert.Contains(sideFile, BackupRetentionPolicy.FindOutdatedFiles(new BackupHistory(First, [.. files[3..], sideFile]), state, keepCount: 2));
    }

    [Fact]
    public async Task A_leader_without_the_key_does_not_take_an_empty_listing_for_a_target_without_backups()
    {
        Requires.BackupEncryption();
        await using Site site = new();
        MemoryTarget files = new();
        string directory = site.NewDirectory();
        Task<KeyValueStore> OpenAsync(IBackupTarget target, byte key) => site.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = directory,
            Backup = site.Backup with { Folder = null, Target = target },
            BackupEncryptionKey = Convert.ToBase64String([.. Enumerable.Range(key, 32).Select(static at => (byte)(at * 37))]),
            RequestTimeout = OneMember.RequestTime,
        });
        await using (KeyValueStore first = await OpenAsync(files, 1))
            await Site.SavedAsync(first);
        int savedFiles = files.Files.Count;

        KeyValueStore store = await OpenAsync(new UnlistedTarget(files), 2);
        await Until.True(() => store.BackupStatus!.Failure is not null || files.Files.Count > savedFiles, "a round has ended");

        Assert.Contains("No backup is saved or deleted", store.BackupStatus!.Failure, StringComparison.Ordinal);
    }

    private static DateTimeOffset At(long seconds) => DateTimeOffset.UnixEpoch.AddSeconds(seconds);

    // Each step is a change file, a second after the previous one. A digit adds a full backup of that generation, "=" keeps the revision, and "|"
    // begins a new chain.
    private static List<BackupFileName> Chain(ulong history, string steps, long start = 1)
    {
        List<BackupFileName> files = [];
        (long revision, long parent) = (start, 0);
        foreach ((int index, string step) in steps.Split(' ').Index())
        {
            long id = char.IsDigit(step[^1]) ? BackupFileName.CreateFullBackupId(step[^1] - '0', index << 2) : (2 * index) + 1;
            long fromRevision = step[0] == '=' ? revision : revision++;
            if (id % 2 == 0)
                files.Add(new BackupFileName(history, At(start + index), 0, revision, id, 0));
            files.Add(new BackupFileName(history, At(start + index), fromRevision, revision, id, step[0] == '|' ? 0 : parent));
            parent = id;
        }
        return files;
    }

    private static RestoreOptions Listing(IEnumerable<BackupFileName> files, HistoryReplacementMarker? marker = null)
    {
        MemoryTarget target = new();
        foreach (object name in files.Append<object?>(marker).OfType<object>())
            target.Files[name.ToString()!] = [];
        return new RestoreOptions { Target = target };
    }

    private static string Refusal(RestoreOptions options) => Assert.Throws<RaftKvException>(() => RestorePoint.Find(options)).Message;

    private sealed class UnlistedTarget(IBackupTarget inner) : IBackupTarget
    {
        public Task WriteAsync(string name, Stream content, CancellationToken cancellationToken) =>
            inner.WriteAsync(name, content, cancellationToken);

        public Task<Stream> OpenAsync(string name, CancellationToken cancellationToken) => inner.OpenAsync(name, cancellationToken);

        public Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken) => Task.FromResult<IReadOnlyList<string>>([]);

        public Task DeleteAsync(string name, CancellationToken cancellationToken) => inner.DeleteAsync(name, cancellationToken);
    }
}
