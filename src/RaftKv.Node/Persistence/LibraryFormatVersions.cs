using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Persistence;

/// <summary>
/// The versions of the library's part of the log format (<see cref="LogFormat.Library"/>) that this build supports. That part covers the command
/// envelope (<see cref="CommandEnvelopeCodec"/>) and everything else that the library writes into entries and snapshots.
/// </summary>
/// <remarks>
/// 1: envelopes of version 1. 2: adds attestation entries. 3: adds the group's identity to configurations (<see cref="Configuration.Identity"/>). 4:
/// followers commit their own writes (<see cref="DurabilityReport"/>), which changes no entry.
/// To write anything new, increment the version, and write it only once that version is active.
/// </remarks>
internal static class LibraryFormatVersions
{
    public const int Min = 1;
    public const int Max = DurabilityReport.FirstFormat;

    /// <summary>The first version in which the leader may request digests of the members' states.</summary>
    public const int FirstWithStateDigests = 2;

    /// <summary>Combines this build's library versions with a state machine's range of formats.</summary>
    public static LogFormatRange CombineWithMachineFormats(int machineMin, int machineMax) =>
        new(new LogFormat(Min, machineMin), new LogFormat(Max, machineMax));
}
