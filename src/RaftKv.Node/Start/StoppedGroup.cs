namespace RaftKv.Node.Start;

/// <summary>What the files of a stopped member say about one of its groups.</summary>
/// <param name="State">How the state compares with the log. A state that only the application can read is assumed to fit.</param>
/// <param name="Defect">Describes a state that is damaged or does not fit, or null.</param>
/// <param name="HasCompleteLog">Whether the log still begins at its first entry.</param>
/// <param name="MayHaveLostData">Whether an earlier start has found damage in the log that is yet to be repaired.</param>
internal sealed record StoppedGroup(StateCondition State, string? Defect, bool HasCompleteLog, bool MayHaveLostData);
