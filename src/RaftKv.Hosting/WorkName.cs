namespace RaftKv.Hosting;

/// <summary>The rule for the names of jobs and partition sets, which become part of keys, health checks and commands.</summary>
internal static class WorkName
{
    private const int LengthMax = 64;

    /// <param name="name">The name.</param>
    /// <param name="kind">What has the name, such as "job".</param>
    public static void Validate(string name, string kind)
    {
        ArgumentNullException.ThrowIfNull(name);
        if (name.Length is 0 or > LengthMax || !name.All(static c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_' or '.'))
        {
            throw new ArgumentException(
                $"The {kind} name '{name}' is invalid. Use 1 to {LengthMax} ASCII letters, digits, hyphens, underscores and dots.", nameof(name));
        }
    }
}
