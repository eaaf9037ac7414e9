using RaftKv.Backups;
using RaftKv.Encryption;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Backups;

/// <summary>The backup encryption keys of a scenario. Successive processes alternate between the settings before and after a change of key.</summary>
/// <param name="mode">One of <see cref="EncryptionModes"/>, or null for no encryption.</param>
internal sealed class SimulatedBackupEncryptionKeys(string? mode)
{
    private const string FirstKey = "the first backup key of the simulation";
    private const string SecondKey = "the second backup key of the simulation";

    private int _processCount;

    public static IReadOnlyList<string> EncryptionModes { get; } = ["encrypted", "enabling", "rotating"];

    /// <summary>The keys to use for a restore.</summary>
    public (string? Current, string? Previous) KeysForRestore => (mode is null ? null : FirstKey, mode == "rotating" ? SecondKey : null);

    public (string? Current, string? Previous) KeysForNextProcess() =>
        mode is "enabling" or "rotating" && _processCount++ % 2 == 0 ? (KeysForRestore.Previous, FirstKey) : KeysForRestore;

    /// <summary>Whether some members save without a key, so that a restore must accept plain files.</summary>
    public bool HasPlainFiles => mode == "enabling";

    public BackupKeyRing CreateRestoreKeys() => new(KeysForRestore.Current, KeysForRestore.Previous);

    /// <summary>Throws unless the newest state needs only the current key. An operator relies on that to retire the previous key.</summary>
    public void RequireOnlyCurrentKey(BackupState state, SimulatedBackupTarget target)
    {
        if (mode is null
            || state is not { HasKeyChangedSinceFullBackup: false, LastFullBackup: { } lastFullBackup, LastChangeFile: { } lastChangeFile })
            return;
        BackupHistory history = new BackupHistoryGraph([.. target.Files.Keys]).GetHistory(lastChangeFile.HistoryId);
        foreach (BackupFileName name in history.SelfAndAncestors(lastChangeFile).TakeWhile(file => file.Id != lastFullBackup.Id)
            .Append(lastFullBackup))
        {
            if (target.Files.GetValueOrDefault(name) is not { IsGarbled: false } file)
                continue;
            using DecryptingStream content = new(new MemoryStream(file.Bytes), name, CreateRestoreKeys());
            if (content.KeyId != state.EncryptionKeyId)
            {
                throw new SimulationException(
                    $"Restore: backup file {name} is part of the latest backup chain, but its key {content.KeyId:x16} is not the current "
                    + $"encryption key {state.EncryptionKeyId:x16}.");
            }
        }
    }
}
