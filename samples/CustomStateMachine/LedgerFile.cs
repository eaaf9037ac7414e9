using RaftKv.Storage.Disk;

namespace RaftKv.Samples.CustomStateMachine;

/// <summary>
/// The ledger's checkpoint file, which holds a <see cref="LedgerState"/>. It is written under a temporary name, flushed and renamed, so a crash
/// leaves either the old checkpoint or the new one.
/// </summary>
/// <param name="directory">The directory of the file.</param>
/// <param name="forgetsFlush">
/// Omits the flush before the rename. This bug is invisible in normal operation. After a power failure, the renamed file may lack its content.
/// </param>
internal sealed class LedgerFile(IStorageDirectory directory, bool forgetsFlush)
{
    private const string Name = "ledger";
    private const string NewName = "ledger.new";

    /// <summary>Loads the last checkpoint. Returns null if there is none yet.</summary>
    public LedgerState? Load(int accounts)
    {
        if (!directory.Exists(Name))
            return null;
        using IStorageFile file = directory.Open(Name);
        Span<byte> bytes = new byte[LedgerState.Length(accounts)];
        file.ReadExactly(0, bytes);
        return LedgerState.Decode(bytes);
    }

    public void Save(LedgerState state)
    {
        if (directory.Exists(NewName))
            directory.Delete(NewName);
        using (IStorageFile file = directory.Create(NewName))
        {
            file.Write(0, state.Encode());
            if (!forgetsFlush)
                file.Flush();
        }
        // Otherwise a crash could undo the deletion above and keep the rename, which would put the leftover in place.
        directory.Flush();
        directory.Rename(NewName, Name);
        directory.Flush();
    }
}
