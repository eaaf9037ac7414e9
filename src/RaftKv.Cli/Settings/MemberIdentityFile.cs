using System.Text.Json;
using System.Text.Json.Serialization;
using RaftKv.Cli.Directories;
using RaftKv.Node;

namespace RaftKv.Cli.Settings;

/// <summary>Stores a member's identity in its data directory.</summary>
[JsonSerializable(typeof(MemberIdentity))]
internal sealed partial class MemberIdentityFile : JsonSerializerContext
{
    public const string Name = DataDirectoryLayout.IdentityFileName;

    /// <summary>Reads the identity. Returns null before the first start.</summary>
    /// <exception cref="IOException">The file is damaged.</exception>
    public static MemberIdentity? Read(string dataDirectory)
    {
        string path = DataDirectoryLayout.IdentityPath(dataDirectory);
        if (!PathProbe.FileExists(path))
            return null;
        try
        {
            return JsonSerializer.Deserialize(File.ReadAllText(path), Default.MemberIdentity)
                ?? throw new IOException($"{path} is empty");
        }
        catch (JsonException e)
        {
            throw new IOException($"{path} is damaged: {e.Message}", e);
        }
    }

    /// <summary>The error for a store without this file.</summary>
    public static IOException LostError(string dataDirectory) => new(
        $"{DataDirectoryLayout.StorePath(dataDirectory)} holds a member's data, but {Name} is missing; restore that file, or start the server "
        + $"with the --initial-* flags of its first start. Otherwise restore a backup. {NodeErrorFactory.SalvageAdvice}");

    /// <summary>Writes the identity atomically.</summary>
    public static void Write(string dataDirectory, MemberIdentity identity) =>
        WriteToStoreDirectory(Path.GetDirectoryName(DataDirectoryLayout.IdentityPath(dataDirectory))!, identity);

    /// <summary>Writes the identity atomically into a given store directory, such as one that is still being staged.</summary>
    public static void WriteToStoreDirectory(string storePath, MemberIdentity identity)
    {
        OwnerOnlyFiles.CreateDirectory(storePath);
        OwnerOnlyFiles.WriteAtomically(Path.Combine(storePath, Name), JsonSerializer.SerializeToUtf8Bytes(identity, Default.MemberIdentity));
    }
}
