using System.Buffers;
using System.IO.Compression;
using System.Runtime.CompilerServices;
using RaftKv.Backups;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Raft;
using RaftKv.Records;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Tests.Backups;

/// <summary>Source: docs/format.md, "Backups". What was saved in version 1 is restored for ever.</summary>
public sealed class BackupFormatTests
{
    private const string Golden = "0123456789abcdef-20260301T120000250Z-4-6-00000000abcd-000000001234.changes";

    [Fact]
    public void A_changes_file_matches_the_golden_bytes()
    {
        byte[] file = [.. BackupFrameCodec.EncodeFrames(BackupFileName.Parse(Golden)!, [Entries()]).SelectMany(piece => piece.ToArray())];
        string command = Convert.ToHexString(CommandCodec.Encode(new LoadBackupCommand("source"u8.ToArray(), 300, new byte[] { 1, 2 })).Span);
        string text = $"{Convert.ToHexString(file)}\n{command}\n";
        if (Environment.GetEnvironmentVariable("RAFTKV_REWRITE") == "1")
            File.WriteAllText(PathOf("Changes.golden.txt"), text);

        Assert.Equal(File.ReadAllText(PathOf("Changes.golden.txt")), text);
    }

    [Fact]
    public void Any_truncation_changed_byte_or_wrong_name_of_a_file_is_detected()
    {
        byte[] file = Convert.FromHexString(File.ReadAllLines(PathOf("Changes.golden.txt"))[0]);
        BackupFileName name = BackupFileName.Parse(Golden)!;
        static int Read(BackupFileName name, byte[] bytes) =>
            BackupFrameCodec.ReadVerifiedPayloads(name, new MemoryStream(bytes)).Sum(piece => piece.Length);

        Assert.Equal(Entries().Length, Read(name, file));
        Assert.Throws<InvalidDataException>(() => Read(name with { Revision = 7 }, file));
        for (int at = 0; at < file.Length; at++)
        {
            Assert.Throws<InvalidDataException>(() => Read(name, file[..at]));
            Assert.Throws<InvalidDataException>(() => Read(name, [.. file[..at], (byte)~file[at], .. file[(at + 1)..]]));
        }
    }

    [Fact]
    public void A_corrupt_load_command_never_throws_and_a_nonempty_store_rejects_any_load()
    {
        using MvccStore store = MvccStore.Open(new MemoryDirectory(), new MvccOptions());
        SplittableRandom random = new(1);
        int applied = 0;
        for (int round = 0; round < 2000; round++)
        {
            byte[] piece = Entries().ToArray();
            piece[random.NextUInt64() % (ulong)piece.Length] = (byte)random.NextUInt64();
            using MvccWriteTransaction batch = store.BeginWrite();
            StoreCommandStatus status = RestoreChunkApplier.Apply(batch, new StoredLeaseTable(batch), new LoadBackupCommand(default, 0, piece), 1);
            Assert.True(status == StoreCommandStatus.Applied || batch.Revision == 1);
            applied += status == StoreCommandStatus.Applied ? 1 : 0;
        }
        using MvccWriteTransaction used = store.BeginWrite();
        used.Put("key"u8, "value"u8);

        Assert.InRange(applied, 100, 1900);
        Assert.Equal(
            StoreCommandStatus.RecordChanged,
            RestoreChunkApplier.Apply(used, new StoredLeaseTable(used), new LoadBackupCommand(default, 0, Entries()), 1));
        Assert.NotEqual(OperationStatus.Done, CommandCodec.TryDecode(CommandCodec.Encode(new LoadBackupCommand(default, 0, default)), 3, out _));
    }

    [Fact]
    public async Task A_folder_of_version_1_is_restored()
    {
        await using Site site = new();
        if (!File.Exists(PathOf("version-1.zip")))
            await RecordAsync();
        await ZipFile.ExtractToDirectoryAsync(PathOf("version-1.zip"), site.Folder);

        KeyValueStore restored = await site.RestoreAsync(site.Newest);

        Assert.Equal(["a=in the full backup 2 2 1 0", "c=leased 5 5 1 77"], await Site.ContentAsync(restored));
        Assert.Equal([77], await restored.Leases.ListAsync());
        Assert.Equal([1, 2], (await restored.Records.GetAsync("record"))!.Value.ToArray());
    }

    // How the archive was made. It is made once.
    private static async Task RecordAsync()
    {
        Assert.Equal("1", Environment.GetEnvironmentVariable("RAFTKV_REWRITE"));
        await using Site site = new();
        string directory = site.NewDirectory();
        await using (KeyValueStore before = await site.OpenAsync(null, directory: directory))
        {
            await before.PutAsync("a", "in the full backup");
            await before.PutAsync("b", "deleted");
        }
        KeyValueStore store = await site.OpenAsync(site.Backup, directory: directory);
        await Site.SavedAsync(store);
        await store.DeleteAsync("b");
        await store.Leases.GrantAsync(TimeSpan.FromHours(1), 77);
        await store.PutAsync("c", "leased", new PutOptions { Lease = 77 });
        await store.Records.ChangeAsync([new RecordChange { Name = "record", Value = new byte[] { 1, 2 } }]);
        await Site.SavedAsync(store);
        await ZipFile.CreateFromDirectoryAsync(site.Folder, PathOf("version-1.zip"));
    }

    private static ReadOnlyMemory<byte> Entries()
    {
        BackupEntryWriter entries = new();
        entries.WriteKeyVersion(
            new StoredVersion { Key = "a"u8, Value = "one"u8, Revision = 5, Order = 0, CreateRevision = 2, Version = 3, Lease = 77 });
        entries.WriteKeyVersion(new StoredVersion { Key = "b"u8, Revision = 5, Order = 1 });
        entries.WriteMarker(BackupEntryKind.LeaseTableStart);
        entries.WriteLease(77, 60_000);
        entries.WriteMarker(BackupEntryKind.RecordTableStart);
        entries.WriteRecord("name"u8.ToArray(), "value"u8.ToArray());
        entries.WriteEnd(6);
        return entries.WrittenMemory;
    }

    private static string PathOf(string name, [CallerFilePath] string thisFile = "") => Path.Combine(Path.GetDirectoryName(thisFile)!, name);
}
