using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

// RaftKv.Node sees the internals of both Raft and Storage, so their copies need different names.
#if RAFT_CORE
namespace RaftKv.Raft;
#else
namespace RaftKv;
#endif

/// <summary>
/// Checks conditions that only a bug can violate. The checks always run, and cost no more than a comparison. Audits of whole structures use the same
/// checks, but run only if an option enables them.
/// </summary>
/// <remarks>This file is compiled into each assembly that needs it, so that they need no common dependency.</remarks>
internal static class Invariant
{
    public static void Check([DoesNotReturnIf(false)] bool condition, [CallerArgumentExpression(nameof(condition))] string conditionText = "")
    {
        if (!condition)
            Throw(conditionText);
    }

    [DoesNotReturn]
    private static void Throw(string conditionText) => throw new InvariantViolationException(conditionText);
}

/// <summary>An invariant was violated, which indicates a bug. The component's owner stops the component, but the process keeps running.</summary>
internal sealed class InvariantViolationException(string condition) : InvalidOperationException($"Invariant violated: {condition}");
