using System.Globalization;

namespace RaftKv;

/// <summary>The seeds of randomized tests. They are fixed, unless RAFTKV_ROUNDS multiplies them or RAFTKV_FROM sets the first one.</summary>
internal static class Seeds
{
    private static readonly int? Factor =
        int.TryParse(Environment.GetEnvironmentVariable("RAFTKV_ROUNDS"), NumberStyles.None, CultureInfo.InvariantCulture, out int factor)
            ? factor
            : null;

    public static ulong First { get; } = ulong.Parse(Environment.GetEnvironmentVariable("RAFTKV_FROM") ?? "1", CultureInfo.InvariantCulture);

    /// <summary>The configuration of an FsCheck property. By default, FsCheck would take its seed from the clock.</summary>
    public static FsCheck.Config ForProperty(int rounds) =>
        FsCheck.Config.QuickThrowOnFailure.WithMaxTest(rounds).WithQuietOnSuccess(true)
            .WithReplay(new FsCheck.Replay(new FsCheck.Rnd(First), size: null));

    public static int Rounds(int full) => full * (Factor ?? 1);

    /// <summary>
    /// Like <see cref="Rounds"/>, but a plain <c>dotnet test</c> runs only a tenth. .ci/run sets RAFTKV_ROUNDS=1 to run all. Not for a test that
    /// asserts what its rounds have covered.
    /// </summary>
    public static int QuickRounds(int full) => Factor is null && !LongAttribute.IsEnabled ? (full + 9) / 10 : Rounds(full);
}
