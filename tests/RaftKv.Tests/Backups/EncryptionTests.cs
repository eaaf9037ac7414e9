using System.Security.Cryptography;
using System.Text;
using RaftKv.Backups;
using RaftKv.Encryption;

namespace RaftKv.Tests.Backups;

/// <summary>Saving and restoring with <see cref="StoreOptionsBase.BackupEncryptionKey"/>.</summary>
public sealed class EncryptionTests : IAsyncDisposable
{
    private const string Old = "the old key of the backups in these tests";
    private const string New = "the new key of the backups in these tests";

    private readonly Site _site = new();

    // Random text does not compress, so a plain file would contain it.
    private readonly string _marker = Convert.ToBase64String(RandomNumberGenerator.GetBytes(18));

    [Fact]
    public async Task No_backup_contains_a_key_or_a_value_and_each_is_restored_with_the_key()
    {
        Requires.BackupEncryption();
        await SaveAsync(null, null, _marker);
        Assert.Contains(_site.Files("*"), path => HasMarker(File.ReadAllBytes(path)));
        Array.ForEach(_site.Files("*"), File.Delete);
        KeyValueStore store = await OpenAsync(Old, null);
        await Site.SavedAsync(store);
        await Site.PutAsync(store, $"later/{_marker}", _marker);
        await Site.SavedAsync(store);
        using MemoryStream single = new();
        BackupResult saved = await store.BackupAsync(single);

        Assert.DoesNotContain(_site.Files("*").Select(File.ReadAllBytes).Append(single.ToArray()), HasMarker);
        Assert.Equal(single.Length, saved.Bytes);
        (KeyValueStoreOptions fromFile, KeyValueStoreOptions fromFolder) = (Empty(Old), Empty(Old));
        StoreRecovery.Restore(fromFile, new MemoryStream(single.ToArray()));
        RestorePoint.Find(_site.Newest).Restore(fromFolder);
        foreach (KeyValueStoreOptions options in (KeyValueStoreOptions[])[fromFile, fromFolder, Empty(Old, _site.Newest)])
            Assert.Equal(await Site.ContentAsync(store), await Site.ContentAsync(await _site.OpenAsync(options)));
    }

    [Theory]
    [InlineData(null, "but no backup encryption key is set")]
    [InlineData(New, "but the backup encryption key is ", Traits = ["Category", "Long"])]
    public async Task A_restore_without_the_key_fails_and_never_falls_back_to_older_plain_backups(string? key, string message)
    {
        Requires.BackupEncryption();
        await SaveAsync(null, null, "plain");
        await SaveAsync(Old, null, "encrypted");
        using MemoryStream single = new();
        await (await OpenAsync(Old, null)).BackupAsync(single);
        KeyValueStoreOptions options = Empty(key);

        RaftKvException[] refusals =
        [
            Assert.Throws<RaftKvException>(() => RestorePoint.Find(_site.Newest).Restore(options)),
            Assert.Throws<RaftKvException>(() => StoreRecovery.Restore(options, new MemoryStream(single.ToArray()))),
            await Assert.ThrowsAsync<RaftKvException>(() => _site.OpenAsync(Empty(key, _site.Newest))),
        ];

        Assert.All(refusals, refusal => Assert.Contains(message, refusal.Message, StringComparison.Ordinal));
        Assert.False(Directory.Exists(options.DataDirectory));
        Assert.Single(
            BackupReport.Examine(_site.Newest with { EncryptionKey = key }).Defects, defect => defect.Contains(message, StringComparison.Ordinal));
        Assert.Contains(
            "cut off", Assert.Throws<RaftKvException>(() => StoreRecovery.Restore(Empty(Old), new MemoryStream(single.ToArray()[..^30]))).Message,
            StringComparison.Ordinal);
        KeyValueStore restored = await _site.OpenAsync(Empty(Old, _site.Newest));
        Assert.Contains(await Site.ContentAsync(restored), static pair => pair.Contains("encrypted", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(null, New)]
    [InlineData(Old, New, Traits = ["Category", "Long"])]
    [InlineData(Old, null, Traits = ["Category", "Long"])]
    public async Task After_key_rotation_the_newest_state_is_restored_with_only_the_new_key(string? before, string? after)
    {
        Requires.BackupEncryption();
        long first = await SaveAsync(before, null, "before");
        await SaveAsync(after, before, "after");

        Assert.Equal(2, await (await _site.RestoreAsync(_site.Newest with { EncryptionKey = after })).CountAsync(KeyRange.All));
        RestoreOptions both = _site.Newest with { EncryptionKey = after, PreviousEncryptionKey = before };
        BackupReport report = BackupReport.Examine(both);
        Assert.Empty(report.Defects);
        Assert.InRange(Assert.Single(report.Ranges).FirstRevision, 1, first);
        Assert.Equal(1, await (await _site.RestoreAsync(both with { Revision = first })).CountAsync(KeyRange.All));
        Assert.Single(_site.Log.Lines, line => line.Contains("takes an unplanned full backup", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(null, false)]
    [InlineData(New, false, Traits = ["Category", "Long"])]
    [InlineData(null, true, Traits = ["Category", "Long"])]
    public async Task A_leader_without_the_recorded_key_saves_and_deletes_nothing(string? key, bool isRestored)
    {
        Requires.BackupEncryption();
        await SaveAsync(Old, null, "saved");
        if (isRestored)
        {
            Directory.Delete(_site.PathOf("member"), recursive: true);
            RestorePoint.Find(_site.Newest with { EncryptionKey = Old }).Restore(new KeyValueStoreOptions { DataDirectory = _site.PathOf("member") });
        }
        string[] files = _site.Files("*");

        KeyValueStore store = await OpenAsync(key, null, _site.Backup with { FullInterval = TimeSpan.FromMilliseconds(10), Keep = 1 });
        await Site.PutAsync(store, "unsaved");
        await Until.True(() => store.BackupStatus!.Failure is not null, "the backup fails");

        Assert.Contains("No backup is saved or deleted", store.BackupStatus!.Failure, StringComparison.Ordinal);
        await store.DisposeAsync();
        Assert.Equal(files, _site.Files("*"));
    }

    [Fact]
    public async Task After_the_key_is_lost_backups_resume_with_a_new_key_in_an_empty_folder()
    {
        Requires.BackupEncryption();
        await SaveAsync(Old, null, "before");
        Array.ForEach(_site.Files("*"), File.Delete);

        await SaveAsync(New, null, "after");

        Assert.Equal(2, await (await _site.RestoreAsync(_site.Newest with { EncryptionKey = New })).CountAsync(KeyRange.All));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true, Traits = ["Category", "Long"])]
    public async Task A_download_that_breaks_within_an_encrypted_part_is_resumed(bool canSeek)
    {
        Requires.BackupEncryption();
        MemoryTarget files = new() { CanSeek = canSeek };
        KeyValueStore store = await OpenAsync(Old, null, _site.Backup with { Folder = null, Target = files });
        await store.PutAsync("large", RandomNumberGenerator.GetBytes(1_000_000));
        await Site.SavedAsync(store);
        await store.DisposeAsync();
        int breaks = 0;
        UnreliableTarget target = new(files)
        {
            BeforeRead = (_, position) =>
            {
                if (position > 300_000 && Interlocked.Increment(ref breaks) == 1)
                    throw new IOException("The connection was reset.");
            },
        };

        KeyValueStore restored = await _site.RestoreAsync(new RestoreOptions { Target = target, EncryptionKey = Old });

        Assert.Equal(1_000_000, (await restored.GetAsync("large"))!.Value.Length);
        Assert.InRange(breaks, 2, int.MaxValue);
    }

    [Fact]
    public async Task A_restore_with_a_key_warns_once_about_plain_files_that_it_allows()
    {
        Requires.BackupEncryption();
        await SaveAsync(null, null, "plain");

        await _site.OpenAsync(Empty(New, _site.Newest with { AllowsPlainFiles = true }));

        Assert.Single(_site.Log.Lines, line => line.Contains("is not encrypted", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_member_with_a_key_reports_the_plain_files_of_a_leader_without_one()
    {
        Requires.BackupEncryption();
        await SaveAsync(null, null, "plain");
        BackupState state = new() { LastChangeFile = BackupFileName.Parse(Path.GetFileName(_site.Files("*.full").First())) };

        Assert.Null(BackupEncryptionKeyValidator.FindMismatch(state, BackupKeyRing.None));
        string? mismatch = BackupEncryptionKeyValidator.FindMismatch(state, new BackupKeyRing(New, null));
        Assert.StartsWith("The backups are not encrypted", mismatch, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("tiny-key", "must have 32 characters or more")]
    [InlineData("${BACKUP_ENCRYPTION_KEY_FROM_THE_VAULT}", "looks like a placeholder")]
    public void A_weak_key_is_refused_without_being_printed(string key, string message)
    {
        string mistake = Assert.Single(Empty(key).FindMistakes());

        Assert.StartsWith($"BackupEncryptionKey {message}", mistake, StringComparison.Ordinal);
        Assert.DoesNotContain(key, mistake + new RestoreOptions { EncryptionKey = key }, StringComparison.Ordinal);
    }

    // Release 0.10 saved backups with these keys.
    [Theory]
    [InlineData("a secret of 16 characters or more")]
    [InlineData("shop-${BACKUP_ENCRYPTION_KEY_FROM_THE_VAULT}")]
    public async Task A_guessable_key_decrypts_but_is_refused_for_new_backups(string key)
    {
        Requires.BackupEncryption();
        KeyValueStore store = await _site.OpenAsync(Empty(key));
        await Site.PutAsync(store, "key", "value");
        using MemoryStream single = new();
        Assert.Equal(RaftKvError.InvalidOptions, (await Assert.ThrowsAsync<RaftKvException>(() => store.BackupAsync(single))).Error);
        KeyValueStore plainStore = await _site.OpenAsync(Empty(null));
        await Site.PutAsync(plainStore, "key", "value");
        using MemoryStream plain = new();
        await plainStore.BackupAsync(plain);
        ReadOnlyMemory<byte>[] content = [plain.ToArray()];
        foreach (ReadOnlyMemory<byte> piece in FileEncryptor.Encrypt(new BackupKey(key), EncryptedBackupFormat.StandaloneBackupName, content))
            single.Write(piece.Span);
        KeyValueStoreOptions restored = Empty(key);

        StoreRecovery.Restore(restored, new MemoryStream(single.ToArray()));

        Assert.Equal(await Site.ContentAsync(plainStore), await Site.ContentAsync(await _site.OpenAsync(restored)));
        RaftKvException error = await Assert.ThrowsAsync<RaftKvException>(() => OpenAsync(key, null));
        Assert.StartsWith("BackupEncryptionKey looks like a placeholder", error.Message, StringComparison.Ordinal);
        await Site.SavedAsync(await OpenAsync(New, previous: key));
    }

    public ValueTask DisposeAsync() => _site.DisposeAsync();

    private bool HasMarker(byte[] file) => file.AsSpan().IndexOf(Encoding.ASCII.GetBytes(_marker)) >= 0;

    private KeyValueStoreOptions Empty(string? key, RestoreOptions? restore = null) => new()
    {
        DataDirectory = _site.NewDirectory(), BackupEncryptionKey = key, Restore = restore, LogSegmentBytes = 64 * 1024, LoggerFactory = _site.Log,
    };

    private Task<KeyValueStore> OpenAsync(string? key, string? previous, BackupOptions? backup = null) => _site.OpenAsync(new KeyValueStoreOptions
    {
        DataDirectory = _site.PathOf("member"),
        Backup = backup ?? _site.Backup,
        BackupEncryptionKey = key,
        PreviousBackupEncryptionKey = previous,
        RequestTimeout = OneMember.RequestTime,
        StopTimeout = OneMember.RequestTime,
        LogSegmentBytes = 64 * 1024,
        TickInterval = TimeSpan.FromMilliseconds(10),
        LoggerFactory = _site.Log,
    });

    // Runs the member until it has a full backup with these keys, and has saved one more write.
    private async Task<long> SaveAsync(string? key, string? previous, string written)
    {
        int Fulls() => _site.Log.Lines.Count(line => line.Contains("saved and verified", StringComparison.Ordinal));
        int before = Fulls();
        await using KeyValueStore store = await OpenAsync(key, previous);
        await Until.True(() => Fulls() > before, "a full backup is saved");
        long revision = await Site.PutAsync(store, written, written);
        await Site.SavedAsync(store);
        return revision;
    }
}
