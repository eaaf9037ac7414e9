using System.Xml.Linq;

namespace RaftKv.Site;

/// <summary>Makes a member's own tags override those of its <c>inheritdoc</c>, as in editors. DocFX would keep both, and warn.</summary>
internal static class InheritedComments
{
    public static void CopyNarrowed(string from, string to)
    {
        XDocument comments = XDocument.Load(from, LoadOptions.PreserveWhitespace);
        foreach (XElement inherit in comments.Descendants("member").Elements("inheritdoc").Where(static tag => tag.Attribute("path") is null))
        {
            string[] own = [.. inherit.Parent!.Elements().Where(static tag => tag.Name != "inheritdoc").Select(Selector)];
            if (own.Length > 0)
                inherit.SetAttributeValue("path", $"/*[not({string.Join(" or ", own)})]");
        }

        comments.Save(to, SaveOptions.DisableFormatting);
    }

    private static string Selector(XElement tag) =>
        (tag.Attribute("name") ?? tag.Attribute("cref")) is { } key ? $"self::{tag.Name}[@{key.Name}='{key.Value}']" : $"self::{tag.Name}";
}
