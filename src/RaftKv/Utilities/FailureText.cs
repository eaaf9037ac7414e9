namespace RaftKv;

/// <summary>Describes an exception of the application's code for operators.</summary>
internal static class FailureText
{
    /// <summary>Returns the exception's type and message, cut to a number of characters.</summary>
    public static string Describe(Exception failure, int lengthMax) =>
        string.Concat($"{failure.GetType().Name}: {failure.Message}".EnumerateRunes().Take(lengthMax));
}
