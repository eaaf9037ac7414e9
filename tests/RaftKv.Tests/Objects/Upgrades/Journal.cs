using RaftKv.Objects;

namespace RaftKv.Tests.Objects.Upgrades;

internal enum PostingKind : byte
{
    /// <summary>Succeeds in every build.</summary>
    Valid,

    /// <summary>Throws half way in every build.</summary>
    Broken,

    /// <summary>Fails its validation in every build.</summary>
    Rejected,

    /// <summary>Throws half way unless the build has the fix.</summary>
    Disputed,
}

internal sealed class Journal
{
    public List<int> Ids { get; init; } = [];
}

/// <summary>Appends its id, and returns the index. The rules come from the replica's build, and are not stored.</summary>
internal sealed record Posting(int Id, PostingKind Kind, JournalBuild? Build = null) : ICommand<Journal, int>, IValidatedCommand<Journal>
{
    public void Validate(Journal state) => ArgumentOutOfRangeException.ThrowIfEqual((int)Kind, (int)PostingKind.Rejected);

    public int Apply(Journal state)
    {
        state.Ids.Add(Id - Build!.Fee);
        return Kind == PostingKind.Valid || (Kind == PostingKind.Disputed && Build.IsFixed)
            ? state.Ids.Count - 1
            : throw new ArgumentOutOfRangeException(nameof(state));
    }
}

/// <summary>Builds that behave differently and have the same types, so that nothing tells them apart.</summary>
internal record JournalBuild(bool IsFixed, int Fee = 0) : IObjectSerializer<Journal>
{
    public ReplicatedObject<Journal> Open(KeyValueStore store) => store.OpenObject("journal", this);

    public byte[] WriteState(Journal state) => [.. state.Ids.SelectMany(BitConverter.GetBytes)];

    public Journal ReadState(ReadOnlySpan<byte> bytes) =>
        new() { Ids = [.. bytes.ToArray().Chunk(sizeof(int)).Select(id => BitConverter.ToInt32(id))] };

    public byte[] WriteCommand(ICommand<Journal> command) => [(byte)((Posting)command).Kind, .. BitConverter.GetBytes(((Posting)command).Id)];

    public ICommand<Journal> ReadCommand(ReadOnlySpan<byte> bytes) => new Posting(BitConverter.ToInt32(bytes[1..]), (PostingKind)bytes[0], this);
}

/// <summary>A build with another type.</summary>
internal sealed record RecompiledBuild(bool IsFixed) : JournalBuild(IsFixed);
