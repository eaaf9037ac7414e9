namespace RaftKv.Machine;

/// <summary>What is needed to commit and publish a batch whose commands have run. It outlives the batch's transaction.</summary>
internal readonly struct AppliedBatch
{
    public required CommandRunner Runner { get; init; }

    public required SessionTable Sessions { get; init; }

    public required long CommandBytes { get; init; }

    public required long PutCount { get; init; }

    public required IReadOnlyCollection<long>? LeasesWithDetachedKeys { get; init; }

    public required bool ChangesClock { get; init; }

    public required bool OpensRestoreGate { get; init; }
}
