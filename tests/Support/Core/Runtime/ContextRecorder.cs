using System.Collections.Concurrent;
using System.Globalization;

namespace RaftKv.Tests.Support;

/// <summary>Records the user and culture that a callback sees, and then sets others, which nobody may see afterwards.</summary>
internal sealed class ContextRecorder
{
    private static readonly CultureInfo StrayCulture = (CultureInfo)CultureInfo.InvariantCulture.Clone();

    public static AsyncLocal<string?> User { get; } = new();

    public ConcurrentQueue<(string? Expected, string? Seen)> Calls { get; } = new();

    public int Observe(string? expectedUser)
    {
        Calls.Enqueue((expectedUser, ReferenceEquals(CultureInfo.CurrentCulture, StrayCulture) ? "a stray culture" : User.Value));
        User.Value = "a stray user";
        CultureInfo.CurrentCulture = StrayCulture;
        return 1;
    }

    public void AssertExpectedContexts()
    {
        Assert.NotEmpty(Calls);
        Assert.Empty(Calls.Where(static call => call.Expected != call.Seen));
    }
}
