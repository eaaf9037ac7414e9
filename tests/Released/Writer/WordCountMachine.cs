using System.Text;
using RaftKv.Node;

namespace RaftKv.Released;

/// <summary>A user's machine that counts words, and relies on the base class for its checkpoints.</summary>
internal sealed class WordCountMachine : InMemoryStateMachine
{
    private readonly SortedDictionary<string, long> _counts = new(StringComparer.Ordinal);

    /// <summary>Whether the state came from a checkpoint.</summary>
    public bool IsLoaded { get; private set; }

    public static RaftNodeOptions Options(string directory) =>
        new() { DataDirectory = directory, ClusterId = "words", RequestTimeout = TimeSpan.FromMinutes(1) };

    public static async Task<RaftNode> StartAsync(string directory, WordCountMachine machine)
    {
        RaftNode node = await RaftNode.StartAsync(Options(directory), machine);
        await node.WaitForLeaderAsync();
        await node.ReadBarrierAsync();
        return node;
    }

    /// <summary>Counts a word, and returns its new count.</summary>
    public static async Task<long> CountAsync(RaftNode node, string word) =>
        BitConverter.ToInt64((await node.ProposeAsync(Encoding.UTF8.GetBytes(word))).Payload.Span);

    public string Describe() => Read(() => $"format {Format}: {string.Join(", ", _counts.Select(static pair => $"{pair.Value} {pair.Key}"))}");

    protected override ReadOnlyMemory<byte> Apply(ReadOnlySpan<byte> command)
    {
        string word = Encoding.UTF8.GetString(command);
        return BitConverter.GetBytes(_counts[word] = _counts.GetValueOrDefault(word) + 1);
    }

    protected override void Save(Stream destination)
    {
        using BinaryWriter writer = new(destination, Encoding.UTF8, leaveOpen: true);
        writer.Write(_counts.Count);
        foreach ((string word, long count) in _counts)
        {
            writer.Write(word);
            writer.Write(count);
        }
    }

    protected override void Load(Stream source)
    {
        using BinaryReader reader = new(source, Encoding.UTF8, leaveOpen: true);
        _counts.Clear();
        for (int left = reader.ReadInt32(); left > 0; left--)
            _counts[reader.ReadString()] = reader.ReadInt64();
        IsLoaded = true;
    }
}
