using System.Text;
using System.Text.Json;
using Microsoft.Extensions.Configuration;

namespace RaftKv.Hosting.Tests.Spellings;

/// <summary>The sources of a .NET configuration, with their real providers.</summary>
internal static class Sources
{
    public static string[] Names { get; } = ["JSON", "environment", "command line"];

    /// <summary>A configuration with one key from one source.</summary>
    public static IConfigurationRoot With(string source, string key, string text) => new ConfigurationBuilder().Add(source, key, text).Build();

    /// <summary>Adds a source with one key.</summary>
    public static IConfigurationBuilder Add(this IConfigurationBuilder builder, string source, string key, string text)
    {
        if (source == "command line")
            return builder.AddCommandLine([$"--{key}={text}"]);
        if (source == "JSON")
            return builder.AddJson(key.Split(':').Reverse().Aggregate(Literal(text), (inner, name) => $"{{\"{name}\": {inner}}}"));
        // The prefix keeps the variable from other tests.
        string prefix = $"SPELLING_{Guid.NewGuid():N}_";
        string variable = prefix + key.Replace(":", "__", StringComparison.Ordinal);
        Environment.SetEnvironmentVariable(variable, text);
        IConfiguration loaded = new ConfigurationBuilder().AddEnvironmentVariables(prefix).Build();
        Environment.SetEnvironmentVariable(variable, null);
        return builder.AddConfiguration(loaded);
    }

    public static IConfigurationBuilder AddJson(this IConfigurationBuilder builder, string json) =>
        builder.AddJsonStream(new MemoryStream(Encoding.UTF8.GetBytes(json)));

    /// <summary>A value in JSON, where people write numbers and switches without quotes.</summary>
    public static string Literal(string text) =>
        text is "true" or "false" || (long.TryParse(text, out long number) && $"{number}" == text) ? text : JsonSerializer.Serialize(text);
}
