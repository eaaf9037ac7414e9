using Grpc.Core;
using RaftKv.Client.Connections;

namespace RaftKv.Client.Calls;

/// <summary>What kind of request is sent: it decides what may be sent twice.</summary>
internal enum CallKind : byte
{
    /// <summary>Changes nothing, and is answered by any member from what it has.</summary>
    LocalRead,

    /// <summary>Changes nothing.</summary>
    Read,

    /// <summary>Renews a lease. It is retried like a read, but does not wait for a probe, which may be stuck behind other requests.</summary>
    Renewal,

    /// <summary>Changes something, and may be sent again although it may have happened: who sends it knows what the second answer means.</summary>
    Repeatable,

    /// <summary>Changes something, and is sent again only if it has surely not happened.</summary>
    Write,
}

/// <summary>One attempt to have a request answered.</summary>
/// <param name="At">Who is asked.</param>
/// <param name="Options">What the call is made with.</param>
/// <param name="IsRepeated">Whether an earlier attempt may have happened.</param>
internal readonly record struct Attempt(Connection At, CallOptions Options, bool IsRepeated);
