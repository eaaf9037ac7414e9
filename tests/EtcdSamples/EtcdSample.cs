using System.IO.Compression;
using System.Text.Json;

namespace RaftKv.EtcdSamples;

/// <summary>
/// A directory that a real etcd has written, unpacked to be used once, and what that etcd answered about it (expected.json).
/// </summary>
internal sealed class EtcdSample : IDisposable
{
    private static readonly string Folder = Path.Combine(AppContext.BaseDirectory, "EtcdSamples");
    private static readonly JsonElement All = JsonElement.Parse(File.ReadAllText(Path.Combine(Folder, "expected.json")));

    private readonly TemporaryFolder _directory = new();

    /// <param name="name">Its name.</param>
    public EtcdSample(string name)
    {
        Name = name;
        ZipFile.ExtractToDirectory(Path.Combine(Folder, name + ".zip"), _directory.Path);
    }

    /// <summary>Every directory of a member: sample, and member within it.</summary>
    public static IEnumerable<string> Directories => All.GetProperty("samples").EnumerateObject()
        .Where(sample => sample.Value.TryGetProperty("log", out _))
        .SelectMany(sample => sample.Value.GetProperty("log").EnumerateObject().Select(member => member.Name));

    public string Name { get; }

    /// <summary>Where it was unpacked.</summary>
    public string Root => Path.Combine(_directory.Path, Name);

    /// <summary>What was noted of the sample.</summary>
    public JsonElement About => All.GetProperty("samples").GetProperty(Name);

    /// <summary>What etcd answered.</summary>
    public JsonElement Expected => About.GetProperty("expected");

    /// <summary>The data directory of a member.</summary>
    /// <param name="directory">One of <see cref="Directories"/>.</param>
    public string Member(string directory) => Path.Combine(_directory.Path, directory);

    public static ulong Id(JsonElement hex) => Convert.ToUInt64(hex.GetString(), 16);

    public void Dispose() => _directory.Dispose();
}
