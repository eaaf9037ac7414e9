using System.Globalization;

namespace RaftKv;

/// <summary>How many rounds a seeded test runs. RAFTKV_ROUNDS multiplies the full number.</summary>
internal static class Seeds
{
    private static readonly int? Factor =
        int.TryParse(Environment.GetEnvironmentVariable("RAFTKV_ROUNDS"), NumberStyles.None, CultureInfo.InvariantCulture, out int factor)
            ? factor
            : null;

    public static int Rounds(int full) => full * (Factor ?? 1);

    /// <summary>
    /// Like <see cref="Rounds"/>, but a plain <c>dotnet test</c> runs only a fifth. .ci/run sets RAFTKV_ROUNDS=1 to run all. Not for a test that
    /// asserts what its rounds have covered.
    /// </summary>
    public static int QuickRounds(int full) => Factor is null && !LongAttribute.IsEnabled ? (full + 4) / 5 : Rounds(full);
}
