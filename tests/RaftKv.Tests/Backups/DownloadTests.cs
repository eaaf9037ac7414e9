using System.Collections.Concurrent;
using RaftKv.Backups;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Testing.Backups;

namespace RaftKv.Tests.Backups;

/// <summary>How a restore reads from a target that is slow or fails.</summary>
public sealed class DownloadTests
{
    private readonly InstantScheduler _time = new(default, new SplittableRandom(1));
    private readonly List<string> _reports = [];

    [Fact]
    public async Task A_restore_opens_the_following_files_while_it_waits_for_the_first()
    {
        await using Site site = new();
        KeyValueStore store = await site.OpenAsync(site.Backup);
        for (int step = 0; step < 4; step++)
        {
            await Site.SavedAsync(store);
            await Site.PutAsync(store, $"{step}");
        }
        string[] content = await Site.ContentAsync(store);
        await store.DisposeAsync();
        using CountdownEvent unopened = new(site.Files("*.changes").Length);
        UnreliableTarget target = new(new FolderTarget(site.Folder))
        {
            BeforeRequest = (_, name) =>
            {
                if (name.EndsWith(".changes", StringComparison.Ordinal) && !unopened.Signal() && !unopened.Wait(Until.Patience))
                    throw new NotSupportedException("The files are opened one at a time.");
            },
        };

        Assert.Equal(content, await Site.ContentAsync(await site.RestoreAsync(new RestoreOptions { Target = target })));
    }

    [Fact]
    public void Reading_ahead_is_bounded_in_files_and_in_bytes()
    {
        MemoryTarget files = new();
        BackupName[] names = [.. Enumerable.Range(1, 40).Select(id => Add(files, id, new byte[2 * Download.AheadBytesMax]))];
        ConcurrentDictionary<string, long> positions = [];
        UnreliableTarget target = new(files) { BeforeRead = (name, position) => positions[name] = position };

        Assert.Equal(names[0], Place(target).ReadAll(names).First().Name);

        Assert.Equal(BackupPlace.FilesAheadMax, positions.Count);
        Assert.All(positions.Values, static position => Assert.InRange(position, 1, Download.AheadBytesMax - 1));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_broken_download_continues_where_it_stopped(bool canSeek)
    {
        MemoryTarget files = new() { CanSeek = canSeek };
        byte[] content = [.. Enumerable.Range(0, 3 * Download.AheadBytesMax).Select(static at => (byte)(at % 251))];
        BackupName name = Add(files, 1, content);
        HashSet<long> broken = [];
        int readsAtStart = 0;
        UnreliableTarget target = new(files)
        {
            BeforeRead = (_, position) =>
            {
                readsAtStart += position == 0 ? 1 : 0;
                if (position > 0 && broken.Add(position))
                    throw new IOException("Connection reset by peer");
            },
        };

        byte[] read = [.. Place(target).ReadAll([name]).SelectMany(static file => file.Content).SelectMany(static piece => piece.ToArray())];

        Assert.Equal(content, read);
        Assert.Equal(canSeek, readsAtStart == 1);
    }

    [Fact]
    public void A_failing_request_is_reported_and_retried_with_backoff_for_five_minutes()
    {
        int requests = 0;
        UnreliableTarget target = new(new MemoryTarget()) { BeforeRequest = (_, _) => throw new IOException($"Busy {++requests}.") };

        Assert.Throws<IOException>(() => Place(target).List());

        Assert.InRange(_time.GetElapsedTime(0).TotalSeconds, 300, 310);
        Assert.InRange(requests, 30, 70);
        Assert.Equal("Busy 1. The request is retried for up to 5 minutes.", _reports[0]);
        Assert.InRange(_reports.Count, 15, 31);
    }

    [Fact]
    public void A_refusal_that_no_retry_can_fix_fails_at_once()
    {
        UnreliableTarget target = new(new MemoryTarget()) { BeforeRequest = static (_, _) => throw new UnauthorizedAccessException() };

        Assert.Throws<UnauthorizedAccessException>(() => Place(target).List());

        Assert.Equal(0, _time.GetTimestamp());
    }

    [Fact]
    public async Task A_slow_restore_reports_its_progress()
    {
        await using Site site = new();
        await using (KeyValueStore store = await site.OpenAsync(site.Backup))
            await Site.SavedAsync(store);
        ManualTime clock = new();
        UnreliableTarget target = new(new FolderTarget(site.Folder)) { BeforeRequest = (_, _) => clock.Advance(TimeSpan.FromSeconds(10)) };

        RestorePoint.Find(new RestoreOptions { Target = target }, _time, new RestoreReporter(clock, _reports.Add, Assert.Fail), default)
            .Restore(new KeyValueStoreOptions { DataDirectory = site.NewDirectory(), LogSegmentBytes = 64 * 1024 });

        Assert.Collection(
            _reports,
            static report => Assert.StartsWith("has read 0 MiB of the full backup", report, StringComparison.Ordinal),
            static report => Assert.StartsWith("has applied 0 of", report, StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_restore_by_the_setting_logs_failed_requests_and_completes()
    {
        await using Site site = new();
        KeyValueStore store = await site.OpenAsync(site.Backup);
        await Site.PutAsync(store, "key");
        await Site.SavedAsync(store);
        ConcurrentDictionary<string, int> attempts = [];
        UnreliableTarget target = new(new FolderTarget(site.Folder))
        {
            BeforeRequest = (_, name) =>
            {
                if (attempts.AddOrUpdate(name, 1, static (_, count) => count + 1) <= 3)
                    throw new HttpRequestException("503 Service Unavailable");
            },
        };

        KeyValueStore restored = await site.OpenAsync(null, new RestoreOptions { Target = target });

        Assert.Equal(await Site.ContentAsync(store), await Site.ContentAsync(restored));
        Assert.Contains(site.Log.Lines, static line => line.Contains("Unavailable. The request is retried", StringComparison.Ordinal));
    }

    private static BackupName Add(MemoryTarget target, int id, byte[] content)
    {
        BackupName name = new(1, DateTimeOffset.UnixEpoch, id, id + 1, id, id - 1);
        using MemoryStream file = new();
        foreach (ReadOnlyMemory<byte> piece in BackupFrames.Write(name, [content]))
            file.Write(piece.Span);
        target.Files[name] = file.ToArray();
        return name;
    }

    private BackupPlace Place(IBackupTarget target) => new(target, _time, new RestoreReporter(_time, _reports.Add, _reports.Add), default);
}
