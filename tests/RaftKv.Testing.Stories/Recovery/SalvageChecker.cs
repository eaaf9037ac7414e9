using RaftKv.Backups;
using RaftKv.Machine;
using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;
using RaftKv.Testing.Backups;
using RaftKv.Testing.Disk;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Recovery;

/// <summary>Checks that a salvage of a damaged survivor gives a state that its log has passed through, and reports all that it lacks.</summary>
internal static class SalvageChecker
{
    private const string StoreFile = $"{DataDirectoryNames.StoreFolder}/{MvccStore.FileName}";

    private enum Fault
    {
        LostIdentity,
        LostLog,
        DamagedEntry,
        DamagedPage,
    }

    /// <param name="survivor">The survivor's disk.</param>
    /// <param name="stored">The state after the last entry of its log.</param>
    /// <param name="random">Decides where the damage is.</param>
    public static void Verify(SurvivorDisk survivor, ComparableStoreContents stored, SplittableRandom random)
    {
        foreach (Fault fault in survivor.Files.ContainsKey(StoreFile) ? Enum.GetValues<Fault>() : [])
        {
            SimulatedDisk disk = CopyWithFault(survivor, fault, random);
            long writes = disk.Writes;
            using MemoryDirectory target = new();
            SalvageResult result = new MemberSalvage(disk.Root, default) { IsStatedStore = true }.CopyTo(target);
            survivor.Cluster.ActiveCheckers.Add(typeof(SalvageChecker));
            Require(disk.Writes == writes, fault, "the source was changed");

            using MvccStore copy = MvccStore.OpenUnguarded(target, ExpectedStateLedger.StoreOptions);
            using MvccReadTransaction view = copy.BeginRead();
            ComparableStoreContents actual = ComparableStoreContents.Read(view, copy.Applied.Index);
            bool hasEverything = actual.Revision == stored.Revision && actual.HasSameDataAs(stored);
            Require(hasEverything || fault != Fault.LostIdentity, fault, "readable writes are missing");
            Require(hasEverything || result.Losses.Count > 0 || !result.Copy.IsComplete, fault, "an incomplete copy is called complete");
            if (hasEverything)
                continue;
            bool isMarked = view.GetBlob(BlobNames.ForRecord(KeyRange.ToUtf8(SalvagedCopyFinisher.SalvagedRecordName))) is not null;
            Require(isMarked || !result.Copy.IsComplete, fault, "a copy that lacks later writes, and so perhaps users, is not marked");
            ComparableStoreContents past = survivor.ComputeExpectedState(new LogIndex(actual.Index))!;
            Require(
                result.Copy.IsComplete ? actual.HasSameDataAs(past) : !actual.Keys.Except(past.Keys).Any(), fault,
                $"the copy is not the state after entry {actual.Index}");
        }
    }

    private static SimulatedDisk CopyWithFault(SurvivorDisk survivor, Fault fault, SplittableRandom random)
    {
        SimulatedDisk disk = new(random);
        foreach ((string path, byte[] content) in survivor.Files)
        {
            if (!(fault == Fault.LostIdentity && path == IdentityFile.FileName)
                && !(fault == Fault.LostLog && path.StartsWith(DataDirectoryNames.LogFolder, StringComparison.Ordinal)))
                disk.WriteFile(path, content);
        }
        int pageBytes = survivor.Files[StoreFile].AsSpan().TrimEnd((byte)0).Length - Storage.Pages.PageFile.MetaAreaBytes;
        if (fault == Fault.DamagedPage && pageBytes > 0)
            disk.Corrupt(StoreFile, Storage.Pages.PageFile.MetaAreaBytes + random.Next(pageBytes));
        if (fault == Fault.DamagedEntry)
            DamageEntry(disk, random);
        return disk;
    }

    private static void DamageEntry(SimulatedDisk disk, SplittableRandom random)
    {
        using IStorageDirectory folder = disk.Root.OpenDirectory(DataDirectoryNames.LogFolder);
        // Closing the log marks its end. Damage to the last write would otherwise look like a crash, which nothing can report.
        WriteAheadLog.OpenUnguarded(folder, new WalOptions { KeepWhatFollowsDamage = true, PreparesAhead = false, SegmentBytes = 64 << 10 })
            .Dispose();
        (string File, long Offset)[] entries =
        [
            .. from segment in WalInspector.Verify(folder).Segments
               from record in WalInspector.Records(folder, segment.File)
               where record.Type == nameof(WalRecordType.Entry)
               select (segment.File, record.Offset),
        ];
        // Without the last record, any entries that it overwrote return as uncommitted ones, and the intact log cannot tell their state.
        if (entries.Length < 2)
            return;
        (string file, long offset) = entries[random.Next(entries.Length - 1)];
        disk.Corrupt($"{DataDirectoryNames.LogFolder}/{file}", offset);
    }

    private static void Require(bool condition, Fault fault, string violation)
    {
        if (!condition)
            throw new SimulationException($"Salvage after {fault}: {violation}.");
    }
}
