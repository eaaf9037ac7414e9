using System.Diagnostics.CodeAnalysis;

namespace RaftKv.Backups;

/// <summary>A backup target has refused a request for a reason that a retry cannot fix, such as denied access or a missing bucket.</summary>
[SuppressMessage("Design", "CA1032", Justification = "Callers see it only as an IOException.")]
[SuppressMessage("Design", "CA1064", Justification = "Callers see it only as an IOException.")]
internal sealed class TargetRefusedException(string message) : IOException(message);
