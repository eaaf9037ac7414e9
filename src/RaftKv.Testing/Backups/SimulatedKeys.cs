using RaftKv.Backups;
using RaftKv.Encryption;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Backups;

/// <summary>The backup encryption keys of a scenario. Successive processes alternate between the settings before and after a change of key.</summary>
/// <param name="mode">One of <see cref="Modes"/>, or null for no encryption.</param>
internal sealed class SimulatedKeys(string? mode)
{
    private const string First = "the first backup key of the simulation";
    private const string Second = "the second backup key of the simulation";

    private int _processes;

    public static IReadOnlyList<string> Modes { get; } = ["encrypted", "enabling", "rotating"];

    /// <summary>The keys that a restore is given.</summary>
    public (string? Current, string? Previous) ForRestore => (mode is null ? null : First, mode == "rotating" ? Second : null);

    public (string? Current, string? Previous) ForNextProcess() =>
        mode is "enabling" or "rotating" && _processes++ % 2 == 0 ? (ForRestore.Previous, First) : ForRestore;

    public BackupKeys Open() => new(ForRestore.Current, ForRestore.Previous);

    /// <summary>Throws unless the newest state needs only the current key. An operator relies on that to retire the previous one.</summary>
    public void RequireOneKey(BackupState state, SimulatedTarget target)
    {
        if (mode is null || state is not { HasMixedKeys: false, Full: { } full, Last: { } last })
            return;
        BackupHistory history = new BackupListing([.. target.Files.Keys]).Of(last.History);
        foreach (BackupName name in history.Ancestry(last).TakeWhile(file => file.Id != full.Id).Append(full))
        {
            if (target.Files.GetValueOrDefault(name) is not { IsGarbled: false } file)
                continue;
            using DecryptingStream content = new(new MemoryStream(file.Bytes), name, Open());
            if (content.KeyId != state.KeyId)
                throw new SimulationException($"Restore: the newest state needs {name}, which is not encrypted with the current key.");
        }
    }
}
