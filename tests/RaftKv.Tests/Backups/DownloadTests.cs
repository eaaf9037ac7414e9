using System.Collections.Concurrent;
using RaftKv.Backups;
using RaftKv.Backups.Buckets;
using RaftKv.Raft;
using RaftKv.Testing.Backups;

namespace RaftKv.Tests.Backups;

/// <summary>How a restore reads from a target that is slow or fails.</summary>
public sealed class DownloadTests
{
    private readonly OfflineRestoreScheduler _time = new(default, new SplittableRandom(1));
    private readonly ManualTime _timeouts = new();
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
        UnreliableTarget target = new(new FolderBackupTarget(site.Folder))
        {
            BeforeRequest = (_, name) =>
            {
                if (name.EndsWith(".changes", StringComparison.Ordinal) && !unopened.Signal() && !unopened.Wait(Until.WaitLimit))
                    throw new NotSupportedException("The files are opened one at a time.");
            },
        };

        Assert.Equal(content, await Site.ContentAsync(await site.RestoreAsync(new RestoreOptions { Target = target })));
    }

    [Long]
    [Fact]
    public void Reading_ahead_is_bounded_in_files_and_in_bytes()
    {
        MemoryTarget files = new();
        BackupFileName[] names = [.. Enumerable.Range(1, 40).Select(id => Add(files, id, new byte[2 * BackupDownload.ReadAheadBytesMax]))];
        ConcurrentDictionary<string, long> positions = [];
        UnreliableTarget target = new(files) { BeforeRead = (name, position) => positions[name] = position };

        Assert.Equal(names[0], Place(target).ReadFiles(names).First().Name);

        Assert.Equal(BackupReader.ReadAheadFilesMax, positions.Count);
        Assert.All(positions.Values, static position => Assert.InRange(position, 1, BackupDownload.ReadAheadBytesMax - 1));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_broken_download_continues_where_it_stopped(bool canSeek)
    {
        MemoryTarget files = new() { CanSeek = canSeek };
        byte[] content = [.. Enumerable.Range(0, 3 * BackupDownload.ReadAheadBytesMax).Select(static at => (byte)(at % 251))];
        BackupFileName name = Add(files, 1, content);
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

        byte[] read = [.. Place(target).ReadFiles([name]).SelectMany(static file => file.Content).SelectMany(static piece => piece.ToArray())];

        Assert.Equal(content, read);
        Assert.Equal(canSeek, readsAtStart == 1);
    }

    [Fact]
    public void A_failing_request_is_reported_and_retried_with_backoff_for_five_minutes()
    {
        int requests = 0;
        UnreliableTarget target = new(new MemoryTarget()) { BeforeRequest = (_, _) => throw new IOException($"Busy {++requests}.") };

        Assert.Throws<IOException>(() => Place(target).ListFileNames());

        Assert.InRange(_time.GetElapsedTime(0).TotalSeconds, 300, 310);
        Assert.InRange(requests, 30, 70);
        Assert.Equal("Cannot list the backups: Busy 1. The request is retried for up to 5 minutes.", _reports[0]);
        Assert.InRange(_reports.Count, 15, 31);
    }

    [Long]
    [Theory]
    [InlineData("list")]
    [InlineData("open")]
    [InlineData("read")]
    public void A_call_that_hangs_is_cancelled_reported_and_retried(string hanging)
    {
        MemoryTarget files = new();
        byte[] content = [.. Enumerable.Range(0, BackupDownload.ReadAheadBytesMax).Select(static at => (byte)(at % 251))];
        BackupFileName name = Add(files, 1, content);
        using ManualResetEventSlim released = new();
        TokenTarget tokens = new(files);
        CancellationToken abandoned = default;
        int calls = 0;
        UnreliableTarget target = new(tokens) { BeforeRead = (_, position) => Hang(position > 0 ? "read" : "first read") };
        tokens.BeforeRequest = Hang;
        BackupReader location = TimedPlace(target);

        Assert.Equal([name.ToString()], location.ListFileNames());
        Assert.Equal(content, location.ReadFile(name).SelectMany(static piece => piece.ToArray()));

        released.Set();
        Assert.True(abandoned.IsCancellationRequested);
        string failed = hanging == "list" ? "list the backups" : $"read {name} at offset {(hanging == "open" ? 0 : 256 * 1024)}";
        Assert.StartsWith($"Cannot {failed}: The backup target made no progress for 100 s.", Assert.Single(_reports), StringComparison.Ordinal);

        // Ignores the token, which is the harder case.
        void Hang(string call)
        {
            if (call != hanging || Interlocked.Increment(ref calls) > 1)
                return;
            abandoned = tokens.Last;
            ThreadPool.QueueUserWorkItem(_ => _timeouts.Advance(BucketRequest.IdleTimeMax));
            released.Wait(Until.WaitLimit, CancellationToken.None);
        }
    }

    [Fact]
    public void A_slow_download_that_makes_progress_does_not_time_out()
    {
        MemoryTarget files = new();
        BackupFileName name = Add(files, 1, new byte[BackupDownload.ReadAheadBytesMax]);
        TokenTarget tokens = new(files);
        UnreliableTarget target = new(tokens)
        {
            BeforeRead = (_, _) =>
            {
                _timeouts.Advance(0.9 * BucketRequest.IdleTimeMax);
                BackupProgressContext.Current!.ReportProgress(TimeSpan.Zero);
                _timeouts.Advance(0.9 * BucketRequest.IdleTimeMax);
                tokens.Last.ThrowIfCancellationRequested();
            },
        };

        foreach (ReadOnlyMemory<byte> _ in TimedPlace(target).ReadFile(name))
            _timeouts.Advance(2 * BucketRequest.IdleTimeMax);

        Assert.Empty(_reports);
        Assert.Equal(1, files.Requests);
    }

    [Fact]
    public void A_refusal_that_no_retry_can_fix_fails_at_once()
    {
        UnreliableTarget target = new(new MemoryTarget()) { BeforeRequest = static (_, _) => throw new UnauthorizedAccessException() };

        Assert.Throws<UnauthorizedAccessException>(() => Place(target).ListFileNames());

        Assert.Equal(0, _time.GetTimestamp());
    }

    [Fact]
    public async Task A_slow_restore_reports_its_progress()
    {
        await using Site site = new();
        await using (KeyValueStore store = await site.OpenAsync(site.Backup))
            await Site.SavedAsync(store);
        ManualTime clock = new();
        UnreliableTarget target = new(new FolderBackupTarget(site.Folder)) { BeforeRequest = (_, _) => clock.Advance(TimeSpan.FromSeconds(10)) };

        RestorePoint.Find(new RestoreOptions { Target = target }, _time, new RestoreProgressReporter(clock, _reports.Add, Assert.Fail), null, default)
            .Restore(new KeyValueStoreOptions { DataDirectory = site.NewDirectory(), LogSegmentBytes = 64 * 1024 });

        Assert.Collection(
            _reports,
            static report => Assert.Matches("^has read [1-9][0-9.]* (bytes|KiB) of the full backup", report),
            static report => Assert.Matches("^has applied 0 of [0-9]+ change files, and has read [1-9]", report));
    }

    [Long]
    [Fact]
    public async Task A_restore_through_the_Restore_setting_logs_failed_requests_and_completes()
    {
        await using Site site = new();
        KeyValueStore store = await site.OpenAsync(site.Backup);
        await Site.PutAsync(store, "key");
        await Site.SavedAsync(store);
        ConcurrentDictionary<string, int> attempts = [];
        UnreliableTarget target = new(new FolderBackupTarget(site.Folder))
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

    private static BackupFileName Add(MemoryTarget target, int id, byte[] content)
    {
        BackupFileName name = new(1, DateTimeOffset.UnixEpoch, id, id + 1, id, id - 1);
        using MemoryStream file = new();
        foreach (ReadOnlyMemory<byte> piece in BackupFrameCodec.EncodeFrames(name, [content]))
            file.Write(piece.Span);
        target.Files[name] = file.ToArray();
        return name;
    }

    private BackupReader Place(IBackupTarget target) => new(target, _time, new RestoreProgressReporter(_time, _reports.Add, _reports.Add), default);

    private BackupReader TimedPlace(IBackupTarget target) => new(target, _time, _timeouts, new(_time, _reports.Add, _reports.Add), default);

    /// <summary>Remembers the token of the last listing or opening.</summary>
    private sealed class TokenTarget(IBackupTarget inner) : IBackupTarget
    {
        public Action<string> BeforeRequest { get; set; } = static _ => { };

        public CancellationToken Last { get; private set; }

        public Task<Stream> OpenAsync(string name, CancellationToken cancellationToken)
        {
            Last = cancellationToken;
            BeforeRequest("open");
            return inner.OpenAsync(name, cancellationToken);
        }

        public Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken)
        {
            Last = cancellationToken;
            BeforeRequest("list");
            return inner.ListAsync(cancellationToken);
        }

        public Task WriteAsync(string name, Stream content, CancellationToken cancellationToken) => throw new NotSupportedException();

        public Task DeleteAsync(string name, CancellationToken cancellationToken) => throw new NotSupportedException();
    }
}
